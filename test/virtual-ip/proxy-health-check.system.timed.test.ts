import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { packageFile } from '../../src/package.js'
import { proxyHealthParameters } from '../../src/virtual-ip/proxy-check.js'
import { fast, stacked } from '../render/support/clusters.js'
import { neverMs } from '../support/never.js'

/** Runs the check that can move the virtual IP, with the real bash against a simulated proxy. */

let dir: string
let server: Server
let port: number
let connectionCount = 0
let onConnection: (socket: Socket) => void
const sockets = new Set<Socket>()

const respondOk = (socket: Socket): void =>
  void socket.once('data', () => socket.end('HTTP/1.0 200 OK\r\n\r\n'))

const respondUnavailable = (socket: Socket): void =>
  void socket.once('data', () => socket.end('HTTP/1.0 503 Service Unavailable\r\n\r\n'))

const neverRespond = (): void => undefined

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-alive-'))
  connectionCount = 0
  server = createServer((socket) => {
    connectionCount++
    sockets.add(socket)
    socket.on('error', () => undefined)
    socket.on('close', () => sockets.delete(socket))
    onConnection(socket)
  })

  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done))
  const address = server.address()
  port = typeof address === 'object' && address ? address.port : 0
})

/** Replaces systemctl with a script that returns this state of the proxy's unit. */
const fakeUnitState = (state: string): Promise<void> =>
  writeFile(
    join(dir, 'systemctl'),
    `#!/bin/sh\n: > ${dir}/asked\n[ "$*" = "is-active haproxy.service" ] && echo ${state} || echo stop\n`,
    {
      mode: 0o755,
    },
  )

const stopServer = async (): Promise<void> => {
  for (const socket of sockets) socket.destroy()
  await new Promise((done) => server.close(done))
}

afterEach(async () => {
  await stopServer()
  await rm(dir, { recursive: true, force: true })
})

/**
 * The long timeout prevents failures on a busy computer. Tests of an unresponsive proxy use a short
 * one.
 */
const longTimeout = { ...fast, vrrpCheck: { ...fast.vrrpCheck, timeoutMs: neverMs } }

const run = async (timing = longTimeout): Promise<{ exit: number; ms: number; stderr: string }> => {
  const parameters = proxyHealthParameters(stacked(), timing).map((parameter) =>
    parameter.startsWith('port=') ? `port=${port}` : parameter,
  )
  const startMs = performance.now()

  const child = spawn(
    'bash',
    [packageFile('guest/services/proxy-health-check.sh'), ...parameters],
    {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, PATH: `${dir}:${process.env.PATH}` },
    },
  )

  let stderr = ''
  child.stderr.on('data', (data: Buffer) => {
    stderr += data.toString()
  })

  const exit = await new Promise<number>((done) => child.on('close', (code) => done(code ?? -1)))
  return { exit, ms: performance.now() - startMs, stderr }
}

const oncePerSecond = {
  ...fast,
  vrrpCheck: { ...fast.vrrpCheck, intervalMs: 1000, timeoutMs: neverMs },
}

describe('the check of the proxy', () => {
  it('makes several attempts in one run and succeeds with responses', async () => {
    onConnection = respondOk
    const { exit, stderr } = await run()
    expect([exit, connectionCount, stderr]).toEqual([0, 4, ''])
  })

  it.each(['inactive', 'failed', 'deactivating'])(
    'fails at once if nothing listens and the proxy is %s',
    async (state) => {
      await stopServer()
      await fakeUnitState(state)

      // Longer than the test may take.
      const { exit, stderr } = await run({
        ...longTimeout,
        vrrpCheck: { ...longTimeout.vrrpCheck, restartMs: 600_000 },
      })

      expect([exit, stderr]).toEqual([1, ''])
    },
  )

  it('waits for a proxy that restarts, so that the address does not move', async () => {
    onConnection = respondOk
    await stopServer()
    await fakeUnitState('activating')

    const running = run({
      ...longTimeout,
      vrrpCheck: { ...longTimeout.vrrpCheck, restartMs: neverMs },
    })
    await expect.poll(() => existsSync(join(dir, 'asked'))).toBe(true)

    server.listen(port, '127.0.0.1')
    const { exit, stderr } = await running
    expect([exit, stderr]).toEqual([0, ''])
    expect(connectionCount).toBeGreaterThan(0)
  })

  it('fails if a restarting proxy does not start in time', async () => {
    await stopServer()
    await fakeUnitState('activating')

    const { exit, ms } = await run()
    expect(exit).toBe(1)
    expect(ms).toBeGreaterThanOrEqual(longTimeout.vrrpCheck.restartMs)
  })

  it('fails if the proxy accepts connections without responding', async () => {
    onConnection = neverRespond
    const { exit } = await run(fast)
    // The check does not wait until this process has accepted its connections.
    await expect.poll(() => [exit, connectionCount]).toEqual([1, 2])
  })

  it('fails if the status is not 200', async () => {
    onConnection = respondUnavailable
    expect((await run()).exit).toBe(1)
  })

  it('ignores a single failure', async () => {
    onConnection = (socket) => (connectionCount === 2 ? socket.destroy() : respondOk(socket))
    expect((await run()).exit).toBe(0)

    connectionCount = 0
    onConnection = (socket) => (connectionCount === 3 ? socket.destroy() : respondOk(socket))
    expect([(await run()).exit, connectionCount]).toEqual([0, 4])

    connectionCount = 0
    onConnection = (socket) => (connectionCount === 4 ? socket.destroy() : respondOk(socket))
    expect([(await run()).exit, connectionCount]).toEqual([0, 5])
  })

  it('leaves the counting to keepalived if it runs once a second', async () => {
    onConnection = respondOk
    expect([(await run(oncePerSecond)).exit, connectionCount]).toEqual([0, 1])

    onConnection = (socket) => void socket.destroy()
    connectionCount = 0
    expect((await run(oncePerSecond)).exit).toBe(1)
  })
})
