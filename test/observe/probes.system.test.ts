// The real scripts test the connections of a pod. The pod is a process with namespaces of its own,
// which serves DNS and HTTP on its own loopback.

import { type ChildProcess, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { isTimeoutMessage } from '../../src/base/describe-error.js'
import { runProcess } from '../../src/machine/process.js'
import { queryPod } from '../../src/observe/probes.js'
import { demo } from '../support/demo.js'

const servers = `
const { createServer } = require('node:http')
createServer((_, response) => response.end('probe-x7k2p')).listen(80, '127.0.0.80')
createServer((_, response) => response.writeHead(400).end('Client sent an HTTP request to an HTTPS server.\\n')).listen(443, '127.0.0.43')
createServer(() => {}).listen(80, '127.0.0.81')

const hosts = {
  'kubernetes.default.svc.cluster.local': 43,
  'probe.quorate-system.svc.cluster.local': 80,
  'probe.quorate-system.frozen': 81,
}
const dns = require('node:dgram').createSocket('udp4', (query, { port, address }) => {
  const name = query.toString('latin1', 13, query.length - 5).replace(/[^\\w-]/g, '.')
  if (name.endsWith('.silent')) return

  const record = hosts[name] ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 127, 0, 0, hosts[name]] : []
  const response = Buffer.concat([query, Buffer.from(record)])
  response.writeUInt16BE(hosts[name] ? 0x8580 : 0x8583, 2)
  response.writeUInt16BE(hosts[name] ? 1 : 0, 6)
  dns.send(response, port, address)
})
dns.bind(53, '127.0.0.10', () => console.log('ready'))`

describe.skipIf(process.getuid?.() !== 0)('the connections of a test pod', () => {
  const uid = randomUUID()
  let directory: string
  let pod: ChildProcess

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'quorate-pod-'))
    await mkdir(join(directory, uid))
    await writeFile(join(directory, uid, 'resolv.conf'), '')
    await symlink(process.execPath, join(directory, 'agnhost'))

    const start = `ip link set lo up && mount --bind ${uid}/resolv.conf /etc/resolv.conf && exec ./agnhost -e "$0"`
    pod = spawn('unshare', ['--net', '--mount', 'sh', '-c', start, servers], { cwd: directory })
    await once(pod.stdout, 'data')
  })

  afterAll(async () => {
    pod?.kill()
    await rm(directory, { recursive: true, force: true })
  })

  const query = async ({
    search = 'quorate-system.svc.cluster.local svc.cluster.local cluster.local',
    servers = ['127.0.0.10'],
    podUid = uid,
    proxyStatus = 200,
    deadlineMs = 20_000,
  } = {}) => {
    const lines = [`search ${search}`, ...servers.map((server) => `nameserver ${server}`)]
    await writeFile(join(directory, uid, 'resolv.conf'), `${lines.join('\n')}\noptions ndots:5\n`)

    const client = { proxyPod: async () => ({ status: proxyStatus, body: Buffer.from('') }) }
    const machine = { sh: (stdin, options) => runProcess(['sh', '-s'], { ...options, stdin }) }
    const access = { cluster: demo, fleet: { machine: () => machine } }
    const facts = { name: 'probe-x7k2p', uid: podUid, node: 'w-1', ip: '10.244.0.9', ready: true }

    return queryPod(client, access, { deadlineMs }, facts)
  }

  it('start in its network, and use its name servers and search domains', async () => {
    expect(await query()).toMatchObject([
      { target: 'kubernetes.default', ok: true },
      { target: 'probe.quorate-system', ok: true, detail: 'probe-x7k2p' },
    ])
  })

  it('ask the next name server if one refuses', async () => {
    const responses = await query({ servers: ['127.0.0.11', '127.0.0.10'] })
    expect(responses.map(({ ok }) => ok)).toEqual([true, true])
  })

  it.each([
    [{ search: 'other.local' }, 'lookup kubernetes.default on 127.0.0.10: no such host'],
    [{ servers: ['127.0.0.11'] }, 'lookup kubernetes.default on 127.0.0.11: connection refused'],
    [{ proxyStatus: 503 }, 'HTTP 503'],
  ])('fail with %j', async (options, detail) => {
    expect((await query(options))[0]).toEqual({
      node: 'w-1',
      targetKind: 'name',
      target: 'kubernetes.default',
      ok: false,
      detail,
    })
  })

  it('end at the deadline, and say what each was waiting for', async () => {
    const responses = await query({ search: 'frozen silent', deadlineMs: 1500 })

    expect(responses.map(({ detail }) => detail)).toEqual([
      'lookup kubernetes.default on 127.0.0.10: timed out',
      'read from 127.0.0.81 port 80: timed out',
    ])
    expect(responses.every(({ detail }) => isTimeoutMessage(detail))).toBe(true)
  })

  it('are not tested from another pod', async () => {
    const untested = { ok: false, isUntested: true }
    expect(await query({ podUid: randomUUID() })).toMatchObject([untested, untested])
  })
})
