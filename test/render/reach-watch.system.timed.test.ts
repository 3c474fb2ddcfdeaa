import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { packageFile } from '../../src/package.js'
import { freePort } from '../image/registry.js'

/**
 * The real script among machines that are addresses of loopback. TCP sends nothing to a multicast
 * address, so such a machine never answers.
 */
const [own, peer, server, worker] = ['127.0.0.11', '127.0.0.12', '127.0.0.21', '127.0.0.31']
const silent = (n: number): string => `224.0.0.${n}`
let [apiPort, peerPort] = [0, 0]

beforeEach(async () => {
  ;[apiPort, peerPort] = [await freePort(), await freePort()]
})

const listen = async (host: string, port: number) => {
  let seen = 0
  const listener = createServer((socket) => {
    seen++
    socket.destroy()
  })

  await new Promise<void>((done) => listener.listen(port, host, done))
  onTestFinished(() => void listener.close())
  return { close: () => listener.close(), seen: () => seen }
}

const watch = (servers: string[], peers: string[], others: string[] = []) => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-reach-'))
  const lists = {
    SERVERS: servers.join(),
    PEERS: peers.join(),
    MACHINES: [own, ...servers, ...peers, ...others].join(),
  }

  const ports = { API_PORT: String(apiPort), PEER_PORT: String(peerPort) }
  const env = {
    PATH: process.env.PATH,
    ADDRESS: own,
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

const offers = (): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(peerPort, own, () => resolve(socket.destroy().destroyed))
    socket.on('error', () => resolve(false))
  })

it('tells its peers whether it reaches a server, which never sees a connection', async () => {
  const api = await listen(server, apiPort)
  const { neverCutOff } = watch([server, silent(2)], [peer])
  await expect.poll(offers).toBe(true)

  await neverCutOff()
  expect(api.seen()).toBe(0)

  api.close()
  await expect.poll(offers).toBe(false)
})

it('is cut off while only a peer reaches a server', async () => {
  const better = await listen(peer, peerPort)
  const { reason } = watch([server], [peer])
  await expect.poll(reason).toBe(`it reaches no API server, but ${peer} does`)

  better.close()
  await expect.poll(reason).toBeUndefined()
})

it('is cut off if nobody answers', async () => {
  await expect
    .poll(watch([silent(1), silent(2)], [silent(3)]).reason)
    .toBe('no other machine answers it')
})

it('is cut off if nobody answers, although an API server that is not ready runs beside it', async () => {
  await listen(own, apiPort)
  await expect.poll(watch([own, silent(1)], [silent(1)]).reason).toBe('no other machine answers it')
})

it('keeps the address if all servers are down', () =>
  watch([silent(1), silent(2)], [peer]).neverCutOff())

it('keeps the address if only a worker is left', () =>
  watch([silent(1), silent(2)], [silent(3)], [worker]).neverCutOff())

it('keeps the address beside the only API server', async () => {
  await listen(own, apiPort)
  await watch([own], [silent(1)]).neverCutOff()
})
