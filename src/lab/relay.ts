// Starts, stops and dials through a lab's relay (relay-main.ts): the background process that
// forwards TCP connections from this computer into the lab's isolated network namespace.

import { spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { readFile, rm } from 'node:fs/promises'
import { connect, createServer, type Server } from 'node:net'
import type { Duplex } from 'node:stream'
import { replaceFile } from '../base/atomic-file.js'
import { describeTimeout } from '../base/describe-error.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { problemError } from '../model/problem.js'
import { packageProgram } from '../package.js'
import { buildNsenterPrefix } from './network.js'
import { isAlive, type OwnedProcess, readProcessStartTime } from './owned-process.js'
import type { LabPaths } from './paths.js'

export interface RelayState extends OwnedProcess {
  /** Port on 127.0.0.1 of this computer that forwards to the cluster's endpoint. */
  port: number
  /** Target as HOST:PORT. With several targets, the first one that responds is used. */
  endpoint: string
}

export const readRelay = async (paths: LabPaths): Promise<RelayState | undefined> => {
  try {
    return JSON.parse(await readFile(paths.relayState, 'utf8')) as RelayState
  } catch (error) {
    discardError(error)
    return undefined
  }
}

const listen = (port: number): Promise<Server> =>
  new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen(port, '127.0.0.1', () => resolve(server))
  })

/**
 * Starts the relay, which forwards connections into the lab's network, unless it is running. A
 * restarted relay keeps its port if possible, so that kubeconfigs stay valid.
 */
export const startRelay = async (
  paths: LabPaths,
  endpoints: readonly { address: string; port: number }[],
): Promise<RelayState> => {
  const previous = await readRelay(paths)
  const endpoint = endpoints.map(({ address, port }) => `${address}:${port}`).join(',')
  if (previous && (await isAlive(previous))) {
    if (previous.endpoint === endpoint) return previous
    // The endpoint in the cluster file has changed.
    await stopRelay(paths)
  }

  await rm(paths.relaySocket, { force: true })
  const server = await listen(previous?.port ?? 0).catch((error: unknown) => {
    discardError(error)
    return listen(0)
  })
  const port = (server.address() as { port: number }).port

  // The listener must be in the computer's own network namespace, but the process in that of the
  // lab. So the listener is opened here and inherited.
  const fd = (server as unknown as { _handle: { fd: number } })._handle.fd
  const [command = 'nsenter', ...nsenterArgs] = buildNsenterPrefix(paths)
  const logFd = openSync(`${paths.dir}/relay.log`, 'a', 0o600)

  const argv = [
    ...nsenterArgs,
    process.execPath,
    '--max-old-space-size=64',
    packageProgram('lab/relay-main'),
    paths.relaySocket,
    ...endpoints.flatMap(({ address, port }) => [address, String(port)]),
  ]

  const child = spawn(command, argv, { detached: true, stdio: ['ignore', logFd, logFd, fd] })
  closeSync(logFd)

  const spawnError = new Promise<never>((_, reject) => child.once('error', reject))
  spawnError.catch(fallBackTo(undefined))
  child.unref()
  server.close()

  const pid = child.pid ?? (await spawnError)
  const state = { pid, start: (await readProcessStartTime(pid)) ?? '', port, endpoint }
  await replaceFile(paths.relayState, JSON.stringify(state), { durable: false })
  return state
}

export const stopRelay = async (paths: LabPaths): Promise<void> => {
  const relay = await readRelay(paths)
  if (relay && (await isAlive(relay))) process.kill(relay.pid, 'SIGKILL')
  await rm(paths.relaySocket, { force: true })
  await rm(paths.relayState, { force: true })
}

/**
 * Opens a connection into the lab's network. Throws machine-port-unreachable if there is no
 * response within timeoutMs.
 */
export const dialThroughRelay = async (
  paths: LabPaths,
  host: string,
  port: number,
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<Duplex> => {
  const { timeoutMs, signal } = options
  const endMs = performance.now() + timeoutMs
  const dial = (): Promise<Duplex> =>
    dialOnce(paths, host, port, Math.max(1, endMs - performance.now()), signal)

  // A new relay needs a moment before it accepts connections, so this is retried. Its errors about
  // the target are final.
  return await until(
    {
      waitsFor: `a connection to ${host}:${port} in the lab`,
      everyMs: 30,
      withinMs: timeoutMs,
      signal,
      isTransient: isRelayStarting,
    },
    dial,
    (lastError) => {
      throw lastError
    },
  )
}

const isRelayStarting = (error: unknown): boolean => {
  const code = ((error as Error).cause as NodeJS.ErrnoException | undefined)?.code
  return code === 'ENOENT' || code === 'ECONNREFUSED'
}

const dialOnce = (
  paths: LabPaths,
  host: string,
  port: number,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<Duplex> =>
  new Promise((resolve, reject) => {
    const socket = connect(paths.relaySocket)

    const cleanUp = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
      for (const name of ['data', 'end', 'error']) socket.removeAllListeners(name)
    }

    const fail = (error: unknown): void => {
      cleanUp()
      socket.on('error', fallBackTo(undefined))
      socket.destroy()
      reject(error)
    }

    const failUnreachable = (reason: string, cause?: unknown): void =>
      fail(problemError('machine-port-unreachable', { host, port, reason }, { cause }))

    const onAbort = (): void => fail(signal?.reason)
    // The relay has the same deadline. This one is a little later, so that the reason from the
    // relay is reported.
    const timer = setTimeout(
      () => failUnreachable(describeTimeout(Math.round(timeoutMs))),
      timeoutMs + 200,
    )

    signal?.addEventListener('abort', onAbort, { once: true })
    let buffer = Buffer.alloc(0)
    socket.once('error', (error) => failUnreachable(error.message, error))
    socket.once('end', () => failUnreachable('the relay closed the connection'))
    socket.once('connect', () => socket.write(`${host} ${port} ${Math.ceil(timeoutMs)}\n`))

    socket.on('data', (chunk: Buffer) => {
      buffer = Buffer.concat([buffer, chunk])
      const lineEnd = buffer.indexOf(10)
      if (lineEnd < 0) return

      const response = buffer.subarray(0, lineEnd).toString('utf8')
      if (response !== 'ok') return failUnreachable(response.replace(/^error /, ''))

      cleanUp()
      socket.pause()
      if (buffer.length > lineEnd + 1) socket.unshift(buffer.subarray(lineEnd + 1))
      resolve(socket)
    })
  })
