import { spawn } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { metricsFiles } from '../../../src/features/metrics/render/services.js'
import { guestFile, packageFile } from '../../../src/package.js'
import { haproxyMetricsSocket, renderHaproxy } from '../../../src/render/haproxy.js'
import { fast, named, stacked } from '../../render/support/clusters.js'
import { apiServerTls } from '../../render/support/other-control-planes.js'

const waitOptions = { timeout: 60_000 }

const newDirectory = (): string => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-metrics-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  return dir
}

/** In its own process group, because the server forks. */
const start = (command: string, args: string[], env: Record<string, string> = {}) => {
  const child = spawn(command, args, {
    env: { PATH: process.env.PATH, ...env },
    detached: true,
    stdio: ['ignore', 'ignore', 'pipe'],
  })

  onTestFinished(() => {
    if (child.pid && !child.signalCode && !child.exitCode) process.kill(-child.pid, 'SIGKILL')
  })
  return child
}

const occupyPort = async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return { server, port: String((server.address() as AddressInfo).port) }
}

const serve = (env: Record<string, string>) =>
  start('perl', [packageFile('guest/services/metrics-serve.pl')], { ADDRESS: '127.0.0.1', ...env })

/** Starts the server on a free port, and returns its URL. */
const startServer = async (variable: string, env: Record<string, string>): Promise<string> => {
  const { server, port } = await occupyPort()
  await once(server.close(), 'close')
  expect(await once(serve({ ...env, [variable]: port }), 'exit')).toEqual([0, null])
  return `http://127.0.0.1:${port}`
}

const fetchStatus = async (url: string, init?: RequestInit): Promise<number> =>
  (await fetch(url, init)).status

it('serves the metrics of haproxy to everybody, and its page only with the password', async () => {
  const dir = newDirectory()
  writeFileSync(join(dir, 'password'), 'pä ss:$word\n')

  const cluster = stacked({
    metrics: { enabled: true, statsPage: { password: { file: join(dir, 'password') } } },
  })
  const machine = named(cluster, 'lb-1')
  const section = /^frontend metrics\n.*/ms.exec(renderHaproxy(cluster, machine, fast))?.[0] ?? ''
  const HAPROXY = join(dir, 'socket')

  writeFileSync(
    join(dir, 'haproxy.cfg'),
    section.replace(haproxyMetricsSocket, HAPROXY).replace(' group haproxy', ''),
  )

  const login = metricsFiles(cluster, machine).flatMap(
    ({ filled }) => filled?.content().trim().split('\n') ?? [],
  )
  const url = await startServer('HAPROXY_PORT', {
    HAPROXY,
    ...Object.fromEntries(login.map((line) => line.split('='))),
  })

  expect(await fetchStatus(`${url}/metrics`)).toBe(503)

  start('/usr/sbin/haproxy', ['-db', '-n', '100', '-f', join(dir, 'haproxy.cfg')])
  await vi.waitFor(
    async () =>
      expect(await (await fetch(`${url}/metrics`)).text()).toContain(
        'haproxy_process_uptime_seconds',
      ),
    waitOptions,
  )

  const basicAuth = (credentials: string) => ({
    headers: { authorization: `Basic ${Buffer.from(credentials).toString('base64')}` },
  })

  expect(await (await fetch(`${url}/stats`, basicAuth('stats:pä ss:$word'))).text()).toContain(
    'Statistics Report',
  )
  for (const path of ['/stats', '/stats;csv', '/stats?x']) {
    expect(await fetchStatus(url + path)).toBe(401)
  }
  expect(await fetchStatus(`${url}/stats`, basicAuth('stats:wrong'))).toBe(401)
  expect(await fetchStatus(`${url}/stats/`)).toBe(404)
  expect(
    await fetchStatus(`${url}/stats`, { ...basicAuth('stats:pä ss:$word'), method: 'POST' }),
  ).toBe(405)
})

it('responds while another client is idle, disconnects that client, and serves no stale values', async () => {
  const METRICS = join(newDirectory(), 'machine.prom')
  const url = await startServer('MACHINE_PORT', { METRICS })
  expect(await fetchStatus(`${url}/metrics`)).toBe(503)

  writeFileSync(METRICS, 'some 1\n')
  const idleClientClosed = once(connect(Number(new URL(url).port), '127.0.0.1').resume(), 'close')
  expect(await (await fetch(`${url}/metrics`)).text()).toBe('some 1\n')

  utimesSync(METRICS, 1, 1)
  expect(await fetchStatus(`${url}/metrics`)).toBe(503)

  await idleClientClosed
})

it('says which port is in use', async () => {
  const { server, port } = await occupyPort()
  const child = serve({ MACHINE_PORT: port })
  const [[output], [exit]] = await Promise.all([once(child.stderr, 'data'), once(child, 'exit')])
  server.close()

  expect(String(output)).toBe(`cannot listen on 127.0.0.1:${port}: Address already in use\n`)
  expect(exit).not.toBe(0)
})

it('collects certificate expiry times and the state of backups', async () => {
  const dir = newDirectory()
  const { ca, cert } = await apiServerTls()
  const files = {
    'etc/kubernetes/pki/ca.crt': ca,
    'etc/kubernetes/pki/broken.crt': 'no certificate',
    'etc/kubernetes/admin.conf': `    client-certificate-data: ${Buffer.from(cert).toString('base64')}\n`,
    'etc/quorate/backup': 'FOLDER="/mnt"\nEVERY_HOURS="6"\n',
    'var/lib/quorate/newest-backup': 'demo-20280229T235958Z-0123abcd.tar.gz.age\n',
    'var/lib/quorate/proven-backup': '\n',
    'var/lib/quorate/backup-problem': '',
    ready: '',
    collect: guestFile('services/metrics-collect.pl').replace(
      /(?<=[ '])\/(?=etc\/|var\/)/g,
      `${dir}/`,
    ),
  }

  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true })
    writeFileSync(join(dir, path), content)
  }

  utimesSync(join(dir, 'etc/quorate/backup'), 7, 7)
  const variables = { METRICS: join(dir, 'out'), NEEDED: '2', FAST_FAILOVER: join(dir, 'ready') }
  start('perl', [join(dir, 'collect')], variables)

  const text = await vi.waitFor(() => readFileSync(join(dir, 'out'), 'utf8'), waitOptions)
  const getExpiry = (pem: string | Buffer): number =>
    Date.parse(new X509Certificate(pem).validTo) / 1000
  expect(text.replaceAll(dir, '').match(/^quorate.*/gm)).toEqual([
    `quorate_certificate_expiry_timestamp_seconds{name="/etc/kubernetes/admin.conf"} ${getExpiry(cert)}`,
    `quorate_certificate_expiry_timestamp_seconds{name="/etc/kubernetes/pki/ca.crt"} ${getExpiry(ca)}`,
    `quorate_backup_last_timestamp_seconds ${Date.parse('2028-02-29T23:59:58Z') / 1000}`,
    'quorate_backup_configured_timestamp_seconds 7',
    'quorate_backup_interval_seconds 21600',
    'quorate_backup_failed 1',
    'quorate_balancers_needed 2',
    'quorate_fast_failover_ready 1',
  ])
})
