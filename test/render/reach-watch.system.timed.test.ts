import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { packageFile } from '../../src/package.js'
import { freePort } from '../image/support/registry.js'

/**
 * Runs the real script with loopback addresses as machines. TCP sends nothing to a multicast
 * address, so such a machine never responds.
 */
const [localAddress, peer, server, worker] = [
  '127.0.0.11',
  '127.0.0.12',
  '127.0.0.21',
  '127.0.0.31',
]
const unreachable = (n: number): string => `224.0.0.${n}`
let [apiPort, peerPort] = [0, 0]

beforeEach(async () => {
  ;[apiPort, peerPort] = [await freePort(), await freePort()]
})

const listen = async (host: string, port: number) => {
  let connectionCount = 0
  const listener = createServer((socket) => {
    connectionCount++
    socket.destroy()
  })

  await new Promise<void>((done) => listener.listen(port, host, done))
  onTestFinished(() => void listener.close())
  return { close: () => listener.close(), connectionCount: () => connectionCount }
}

const watch = (servers: string[], peers: string[], others: string[] = []) => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-reach-'))
  const lists = {
    SERVERS: servers.join(),
    PEERS: peers.join(),
    MACHINES: [localAddress, ...servers, ...peers, ...others].join(),
  }

  const ports = { API_PORT: String(apiPort), PEER_PORT: String(peerPort) }
  const env = {
    PATH: process.env.PATH,
    ADDRESS: localAddress,
    TIMEOUT: '0.05',
    RUNTIME_DIRECTORY: directory,
    ...lists,
    ...ports,
  }

  const child = spawn('perl', [packageFile('guest/services/reach-watch.pl')], { env })
  let log = ''
  child.stderr.on('data', (text) => {
    log += text
  })
  onTestFinished(() => {
    child.kill()
    rmSync(directory, { recursive: true })
  })

  const file = join(directory, 'cut-off')

  const neverCutOff = async () => {
    await pause(1500)
    expect([log, child.exitCode]).toEqual(['', null])
  }

  return {
    reason: () => (existsSync(file) ? readFileSync(file, 'utf8').trim() : undefined),
    neverCutOff,
  }
}

const isPeerPortOpen = (): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(peerPort, localAddress, () => resolve(socket.destroy().destroyed))
    socket.on('error', () => resolve(false))
  })

it('tells its peers whether it reaches a server, which never sees a connection', async () => {
  const api = await listen(server, apiPort)
  const { neverCutOff } = watch([server, unreachable(2)], [peer])
  await expect.poll(isPeerPortOpen).toBe(true)

  await neverCutOff()
  expect(api.connectionCount()).toBe(0)

  api.close()
  await expect.poll(isPeerPortOpen).toBe(false)
})

it('is cut off while only a peer reaches a server', async () => {
  const peerListener = await listen(peer, peerPort)
  const { reason } = watch([server], [peer])
  await expect.poll(reason).toBe(`it reaches no API server, but ${peer} does`)

  peerListener.close()
  await expect.poll(reason).toBeUndefined()
})

it('is cut off if no machine responds', async () => {
  await expect
    .poll(watch([unreachable(1), unreachable(2)], [unreachable(3)]).reason)
    .toBe('no other machine answers it')
})

it('is cut off if no machine responds, although an API server that is not ready runs beside it', async () => {
  await listen(localAddress, apiPort)
  await expect
    .poll(watch([localAddress, unreachable(1)], [unreachable(1)]).reason)
    .toBe('no other machine answers it')
})

it('keeps the address if all servers are down', () =>
  watch([unreachable(1), unreachable(2)], [peer]).neverCutOff())

it('keeps the address if only a worker is left', () =>
  watch([unreachable(1), unreachable(2)], [unreachable(3)], [worker]).neverCutOff())

it('keeps the address beside the only API server', async () => {
  await listen(localAddress, apiPort)
  await watch([localAddress], [unreachable(1)]).neverCutOff()
})
