import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type TLSSocket } from 'node:tls'
import { expect, it, onTestFinished, vi } from 'vitest'
import { controlPlanes } from '../../src/model/cluster.js'
import { packageFile } from '../../src/package.js'
import { haproxyConfig, haproxySessionsPath } from '../../src/render/haproxy.js'
import { fast, stacked } from './support/clusters.js'
import { apiServerTls, listenOnAll } from './support/other-control-planes.js'

const waitOptions = { timeout: 60_000 }

/** The real haproxy with one session to each of three servers. */
const withSessions = async (backendCheck = {}) => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-haproxy-'))
  const tls = await apiServerTls()
  const machines = controlPlanes(stacked())
  const ready = machines.map(() => true)

  /** Whether a server responds to the checks that it fails. */
  const responds = machines.map(() => true)
  let failedChecks = 0
  const servers = machines.map((_, i) =>
    createServer({ ...tls, keepAliveTimeout: 0 }, ({ url }, response) => {
      if (url !== '/readyz') return void response.end(`server ${i}`)
      if (!ready[i]) failedChecks++
      if (ready[i] || responds[i]) response.writeHead(ready[i] ? 200 : 500).end()
    }),
  )

  const port = await listenOnAll(servers)
  const timing = {
    ...fast,
    backendCheck: { ...fast.backendCheck, timeoutMs: 10_000, ...backendCheck },
  }

  const config = machines
    .reduce(
      (text, { address }, i) => text.replaceAll(`${address}:6443`, `127.0.0.${i + 2}:${port}`),
      haproxyConfig(stacked(), timing, { address: '127.0.0.1', port }),
    )
    .replace(/^ {2}(user|group|stats|maxconn) .*\n/gm, '')
    .replace(/^ {2}bind ".*/m, `  bind ${dir}/api`)
    .replace('127.0.0.1:8404', `${dir}/alive`)
    .replace(haproxySessionsPath, packageFile('guest/haproxy/shutdown-sessions.lua'))
    .replaceAll('/etc/haproxy/', `${dir}/`)

  await Promise.all([
    writeFile(join(dir, 'ca.crt'), tls.ca),
    writeFile(join(dir, 'haproxy.cfg'), config),
  ])

  const haproxy = spawn('/usr/sbin/haproxy', ['-db', '-n', '100', '-f', join(dir, 'haproxy.cfg')], {
    stdio: 'ignore',
  })

  onTestFinished(async () => {
    haproxy.kill('SIGKILL')
    for (const server of servers) server.close()
    await rm(dir, { recursive: true })
  })

  await once(haproxy, 'spawn')

  const open = async (): Promise<[string, TLSSocket]> => {
    const socket = connect({ path: join(dir, 'api'), ca: tls.ca, servername: 'kubernetes' })
    socket.write('GET /name HTTP/1.1\r\nHost: kubernetes\r\n\r\n')
    const [response] = await once(socket, 'data')
    return [String(response).slice(-8), socket.on('error', () => undefined).resume()]
  }

  // On a busy computer, a server can miss its first checks.
  const sessions = new Map<string, TLSSocket>()
  await vi.waitFor(async () => expect(sessions.set(...(await open())).size).toBe(3), waitOptions)
  const alive = () =>
    [...sessions].flatMap(([name, socket]) => (socket.destroyed ? [] : [name])).sort()

  expect(alive()).toEqual(['server 0', 'server 1', 'server 2'])

  const forTwiceTheLimit = async () => {
    const { cutMs, downIntervalMs } = timing.backendCheck
    const targetCount =
      failedChecks + (2 * ready.filter((isReady) => !isReady).length * cutMs) / downIntervalMs
    await vi.waitFor(() => expect(failedChecks).toBeGreaterThan(targetCount), waitOptions)
  }

  return {
    servers,
    ready,
    responds,
    open,
    alive,
    forTwiceTheLimit,
    failedChecks: () => failedChecks,
  }
}

it('closes the sessions of a slow API server only if most others are ready', async () => {
  const { ready, open, alive, forTwiceTheLimit } = await withSessions()
  ready.fill(false)
  await forTwiceTheLimit()
  expect(alive()).toEqual(['server 0', 'server 1', 'server 2'])
  expect((await open())[0]).toMatch(/^server \d$/)

  ready[1] = true
  await forTwiceTheLimit()
  expect(alive()).toEqual(['server 0', 'server 1', 'server 2'])

  ready[2] = true
  await vi.waitFor(() => expect(alive()).toEqual(['server 1', 'server 2']), waitOptions)
})

it('also closes the sessions that were opened while all servers were down', async () => {
  const { ready, open, forTwiceTheLimit } = await withSessions()
  ready.fill(false)
  await forTwiceTheLimit()

  const sessions = new Map([await open(), await open(), await open()])
  const alive = () =>
    [...sessions].flatMap(([name, { destroyed }]) => (destroyed ? [] : name)).sort()
  await forTwiceTheLimit()
  expect(alive()).toEqual(['server 0', 'server 1', 'server 2'])

  ready.fill(true, 1)
  await vi.waitFor(() => expect(alive()).toEqual(['server 1', 'server 2']), waitOptions)
})

it('keeps the sessions of a server that passes a check now and then', async () => {
  const { servers, ready, responds, alive, failedChecks } = await withSessions({ timeoutMs: 800 })

  const passEveryThird = ({ url }) => {
    if (url === '/readyz') ready[0] = !ready[0] && failedChecks() % 2 === 0
  }

  responds[0] = false
  servers[0].on('request', passEveryThird)
  await vi.waitFor(() => expect(failedChecks()).toBeGreaterThan(8), waitOptions)
  expect(alive()).toEqual(['server 0', 'server 1', 'server 2'])

  servers[0].off('request', passEveryThird)
  ready[0] = false
  await vi.waitFor(() => expect(alive()).toEqual(['server 1', 'server 2']), waitOptions)
})

it('closes the sessions of a server that rejects connections, unless it has announced its shutdown', async () => {
  const { servers, ready, alive, failedChecks } = await withSessions({ cutMs: 600_000 })
  const closePort = (i: number) => Server.prototype.close.call(servers[i])
  ready[0] = false
  await vi.waitFor(() => expect(failedChecks()).toBeGreaterThan(4), waitOptions)
  closePort(0)
  closePort(1)
  await vi.waitFor(() => expect(alive()).not.toContain('server 1'), waitOptions)

  expect(alive()).toEqual(['server 0', 'server 2'])
})
