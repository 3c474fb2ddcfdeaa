import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { apiGateFiles } from '../../src/render/api-health-gate.js'
import { fast, named, stacked } from './support/clusters.js'
import { otherControlPlanes } from './support/other-control-planes.js'

/**
 * Runs the health gate with the real perl and the settings of its unit, against a simulated member.
 * nft is replaced by a script that records its input.
 */

let dir: string
let member: Server
let port: number
let probeCount: number
let gate: ChildProcess
let output: string
let onProbe: (socket: Socket) => void
const sockets = new Set<Socket>()

const renderResponse = (status: string, body: string) =>
  `HTTP/1.1 ${status}\r\nContent-Type: text/plain\r\nDate: now\r\nContent-Length: ${body.length}\r\n\r\n${body}`

const respondOk = (socket: Socket): void => void socket.write(renderResponse('200 OK', 'ok'))
const neverRespond = (): void => undefined

const listen = (listenPort = 0): Promise<void> =>
  new Promise((done) => member.listen(listenPort, '127.0.0.1', done))

const stopMember = async (): Promise<void> => {
  const closed = new Promise((done) => member.close(done))
  for (const socket of sockets) socket.destroy()
  await closed
}

/**
 * The long timeout prevents failures on a busy computer. Tests of an unresponsive member use a
 * short one.
 */
const start = async (silentMs = 600_000, extraEnv: Record<string, string> = {}): Promise<void> => {
  const timing = { ...fast, etcd: { ...fast.etcd, lookMs: 20, silentMs } }
  const [script, unit] = apiGateFiles(named(stacked(), 'cp-1'), timing).map(({ content }) =>
    String(content),
  )
  await writeFile(join(dir, 'api-health-gate'), script ?? '', { mode: 0o755 })

  const environment = [...(unit ?? '').matchAll(/^Environment=(.*)$/gm)].flatMap(([, line = '']) =>
    line.split(' ').map((assignment) => assignment.split('=')),
  )

  gate = spawn(join(dir, 'api-health-gate'), {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: {
      ...process.env,
      ...Object.fromEntries(environment),
      ETCD_HEALTH_PORT: String(port),
      // Nothing listens there.
      ETCD_CLIENT_PORT: '1',
      ...extraEnv,
      PATH: `${dir}:${process.env.PATH}`,
    },
  })

  gate.stderr?.on('data', (data: Buffer) => {
    output += data.toString()
  })
  await vi.waitFor(() => expect(readNftInput()).toContain('table inet quorate_api_gate {'), {
    timeout: 30_000,
  })
}

const readNftInput = (): string =>
  existsSync(join(dir, 'told')) ? readFileSync(join(dir, 'told'), 'utf8') : ''

const count = (text: string): number => readNftInput().split(text).length - 1
const rejectMarker = ' timeout 3s }'

const isRejecting = (): boolean | undefined =>
  readNftInput().split('table inet quorate_api_gate {').at(-1)?.includes(rejectMarker)

const waitForOutput = (text: string | RegExp): Promise<void> =>
  vi.waitFor(() => expect(output).toMatch(text), { timeout: 30_000, interval: 10 })

const waitForProbes = (probes: number): Promise<void> => {
  const targetCount = probeCount + probes
  return vi.waitFor(() => expect(probeCount).toBeGreaterThanOrEqual(targetCount), {
    timeout: 30_000,
    interval: 10,
  })
}

describe('the health gate of an API server', () => {
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'quorate-gate-'))
    probeCount = 0
    output = ''
    onProbe = respondOk

    member = createServer((socket) => {
      sockets.add(socket)
      socket.on('error', () => undefined)
      socket.on('close', () => sockets.delete(socket))

      socket.on('data', (data) => {
        expect(data.toString()).toBe('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n')
        probeCount++
        onProbe(socket)
      })
    })

    await listen()
    const address = member.address()
    port = typeof address === 'object' && address ? address.port : 0
    await writeFile(join(dir, 'nft'), `#!/bin/sh\ncat >> ${dir}/told\n`, { mode: 0o755 })
  })

  afterEach(async () => {
    const exit = new Promise((done) => gate.once('close', done))
    gate.kill('SIGTERM')
    await exit
    await stopMember()
    await rm(dir, { recursive: true, force: true })
  })

  it('accepts connections while the member responds, over one connection', async () => {
    await start()
    await waitForProbes(10)
    expect([count(rejectMarker), output, sockets.size]).toEqual([0, '', 1])
  })

  it('rejects connections while a stopping member passes its probe but accepts no clients', async () => {
    const clientListener = createServer()
    const listenForClients = (listenPort = 0) =>
      new Promise<void>((done) => clientListener.listen(listenPort, '127.0.0.1', done))
    onTestFinished(() => void clientListener.close())
    await listenForClients()

    const { port: clientPort } = clientListener.address()
    await start(undefined, { ETCD_CLIENT_PORT: String(clientPort) })
    await waitForProbes(3)
    expect(output).toBe('')

    clientListener.close()
    await waitForOutput('etcd accepts no clients')
    await listenForClients(clientPort)
    await waitForOutput('accepting connections again')
  })

  it('after a restart of the member, rejects connections until its clients are back, unless the API server is new or no other is ready', async () => {
    const [others, clientListener] = [
      await otherControlPlanes(),
      createServer((socket) => socket.on('error', () => undefined)).listen(0, '127.0.0.1'),
    ]
    await once(clientListener, 'listening')

    const { port: clientPort } = clientListener.address()
    const clients = [connect(clientPort, '127.0.0.1')]
    onTestFinished(
      () =>
        void [others.close(), clientListener.close(), ...clients.map((client) => client.destroy())],
    )

    await start(undefined, {
      ...others.environment,
      ETCD_CLIENT_PORT: String(clientPort),
      COUNT_INTERVAL: '0',
    })

    const restart = async (meanwhile = async () => {}) => {
      await waitForProbes(5)
      output = ''
      await stopMember()

      // A long outage gives the clients time to return.
      const rejected = count(rejectMarker)
      await vi.waitFor(() => expect(count(rejectMarker)).toBeGreaterThan(rejected + 4), {
        timeout: 30_000,
      })
      clients.pop().resetAndDestroy()
      await meanwhile()
      await listen(port)
      await waitForProbes(4)
    }

    await restart()
    expect(output).not.toContain('accepting')

    clients.push(connect(clientPort, '127.0.0.1'))
    await waitForOutput('accepting connections again')

    const newServer = createServer()
    onTestFinished(() => void newServer.close())
    await restart(
      async () =>
        void (await once(
          newServer.listen(Number(others.environment.API_PORT), '127.0.0.9'),
          'listening',
        )),
    )

    expect(output).toContain('accepting')

    clients.push(connect(clientPort, '127.0.0.1'))
    others.statuses = [500, 500]
    await restart()
    expect(output).toContain('accepting')
  })

  it('accepts a response in several parts, and an idle connection that the member closes', async () => {
    await start()
    onProbe = (socket) => {
      const text = renderResponse('200 OK', 'ok')
      socket.write(text.slice(0, 30))
      setTimeout(() => socket.write(text.slice(30, -1)), 10)
      setTimeout(() => socket.write(text.slice(-1)), 20)
    }

    await waitForProbes(3)
    onProbe = (socket) => socket.end(renderResponse('200 OK', 'ok'))
    await waitForProbes(3)
    expect([count(rejectMarker), output]).toEqual([0, ''])
  })

  it('rejects connections from the exit of the member until it has recovered', async () => {
    await start()
    await waitForProbes(2)
    await stopMember()
    await waitForOutput('rejecting connections to the API server: etcd refuses connections\n')

    // The kernel would accept connections again after 3 s, so the rule must be renewed in time.
    await vi.waitFor(() => expect(count(rejectMarker)).toBeGreaterThanOrEqual(2), {
      timeout: 30_000,
    })
    expect(readNftInput()).toContain('elements = { 6443 timeout 3s }')
    expect(isRejecting()).toBe(true)

    await listen(port)
    await waitForOutput('accepting connections again: etcd answers\n')
    await vi.waitFor(() => expect(isRejecting()).toBe(false), { timeout: 30_000 })
  })

  it('rejects connections after the timeout, not earlier, and accepts them after the response to the old request', async () => {
    // If a real etcd on this computer is busy, the gate considers the member slow, and queries the
    // others.
    const others = await otherControlPlanes()
    onTestFinished(others.close)

    let pendingSocket: Socket | undefined
    onProbe = (socket) => {
      pendingSocket = socket
    }

    const startMs = performance.now()
    await start(400, others.environment)
    await waitForOutput(/etcd did not answer for [0-9.]+ s\n/)
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(400)
    await expect.poll(() => probeCount).toBe(1)

    onProbe = respondOk
    pendingSocket?.write(renderResponse('200 OK', 'ok'))
    await waitForOutput('accepting connections again: etcd answers\n')
  })

  describe('with a member that is slow', () => {
    let busy: ChildProcess
    let others: Awaited<ReturnType<typeof otherControlPlanes>>
    beforeEach(async () => {
      // A busy process with the same name simulates it, because the listener is part of this test.
      await copyFile('/usr/bin/perl', join(dir, 'etcd'))
      busy = spawn(join(dir, 'etcd'), ['-e', '1 while 1'], { stdio: 'ignore' })
      others = await otherControlPlanes()
      onProbe = neverRespond
    })

    afterEach(() => {
      busy.kill('SIGKILL')
      others.close()
    })

    const waitForPeerProbes = (rounds: number): Promise<void> => {
      const targetCount = others.requestCount + 2 * rounds
      return vi.waitFor(() => expect(others.requestCount).toBeGreaterThanOrEqual(targetCount), {
        timeout: 30_000,
      })
    }

    it('waits longer, and rejects connections only while the other API servers are ready', async () => {
      await start(200, others.environment)
      await waitForOutput(/rejecting connections to the API server: etcd did not answer for .* s\n/)
      expect(Number(/for (.*) s/.exec(output)?.[1])).toBeGreaterThanOrEqual(1)

      others.statuses = [500, 500]
      await waitForOutput(
        'accepting connections again: etcd is slow, but the other API servers are not ready either\n',
      )
      await vi.waitFor(() => expect(isRejecting()).toBe(false), { timeout: 30_000 })
    })

    it.each([[[500, 500]], [[200, 500]]])(
      'keeps accepting connections while the others respond with %j',
      async (statuses) => {
        others.statuses = statuses
        await start(200, others.environment)
        await waitForPeerProbes(3)
        expect([count(rejectMarker), output]).toEqual([0, ''])
      },
    )
  })

  it('rejects connections when the member cannot read its store', async () => {
    await start()
    onProbe = (socket) => void socket.write(renderResponse('503 Service Unavailable', 'not ok'))
    await waitForOutput('rejecting connections to the API server: etcd answers with status 503\n')
    onProbe = respondOk
    await waitForOutput('accepting connections again: etcd answers\n')
  })
})
