// Opens TCP connections to ports of existing hosts, directly or through SSH port forwarding. A
// "gateway" is the machine whose SSH connection does the forwarding.

import { createConnection, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { ConnectTimeoutError, connectTcp } from '../base/connect-tcp.js'
import { describeError, describeTimeout } from '../base/describe-error.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { ProblemError, problemError } from '../model/problem.js'
import type { Fleet } from './fleet.js'
import type { SshMachine } from './ssh.js'

type Dial = Fleet['dial']
type DialOptions = Parameters<Dial>[2]

const openForwardedSocket = (
  path: string,
  host: string,
  port: number,
  { timeoutMs, signal }: DialOptions,
): Promise<Socket> =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const socket = createConnection(path)

    const cleanUp = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
      socket.removeAllListeners('error')
    }

    const fail = (error: unknown): void => {
      cleanUp()
      socket.on('error', fallBackTo(undefined))
      socket.destroy()
      reject(error)
    }

    const onAbort = (): void => fail(signal?.reason)
    const onTimeout = (): void => {
      const reason = describeTimeout(timeoutMs)
      fail(problemError('machine-port-unreachable', { host, port, reason }))
    }
    const timer = setTimeout(onTimeout, timeoutMs)

    signal?.addEventListener('abort', onAbort, { once: true })
    socket.once('error', (error) =>
      fail(
        problemError(
          'machine-port-unreachable',
          { host, port, reason: error.message },
          { cause: error },
        ),
      ),
    )

    socket.once('connect', () => {
      cleanUp()
      resolve(socket)
    })
  })

/** Connects from this computer. */
export const dialDirectly: Dial = (host, port, options) =>
  connectTcp(host, port, options).catch((cause: Error) => {
    options.signal?.throwIfAborted()

    const isTimeout = cause instanceof ConnectTimeoutError
    const reason = isTimeout ? describeTimeout(options.timeoutMs) : cause.message
    throw problemError(
      'machine-port-unreachable',
      { host, port, reason },
      isTimeout ? {} : { cause },
    )
  })

/** Connects from the first of these machines that can forward the port. */
export const dialThroughSsh = async (
  gateways: readonly SshMachine[],
  host: string,
  port: number,
  options: DialOptions,
): Promise<Socket> => {
  const startedMs = performance.now()
  const timeout = sleep(options.timeoutMs, undefined, { ref: false }).then(() => {
    throw problemError('machine-port-unreachable', {
      host,
      port,
      reason: `no answer over SSH within ${options.timeoutMs} ms`,
    })
  })

  const path = await Promise.race([
    Promise.any(gateways.map((gateway) => gateway.forward(host, port))),
    timeout,
  ]).catch((error: unknown) => {
    const [cause = error] = error instanceof AggregateError ? error.errors : []
    throw problemError(
      'machine-port-unreachable',
      { host, port, reason: describeError(cause) },
      { cause },
    )
  })

  const remainingMs = Math.max(1, options.timeoutMs - (performance.now() - startedMs))
  return await openForwardedSocket(path, host, port, { ...options, timeoutMs: remainingMs })
}

/**
 * For addresses that do not belong to a machine, such as the virtual IP: the number of machines
 * that are tried.
 */
const maxGateways = 3

/**
 * Connects to ports of hosts. Connects directly, or through SSH if the hosts are behind a jump host
 * or a firewall allows only SSH. The first response decides this for all later connections.
 * Otherwise, a connection through SSH could hide an outage. `onSsh` is called after each connection
 * through SSH.
 */
export const createHostDialer = (
  machines: readonly SshMachine[],
  onSsh: () => void = () => {},
): Dial => {
  let route: 'direct' | 'ssh' | undefined

  const dialViaGateways: Dial = async (host, port, options) => {
    const machinesAtAddress = machines.filter((machine) => machine.address === host)
    const gateways =
      machinesAtAddress.length > 0 ? machinesAtAddress : machines.slice(0, maxGateways)
    return await dialThroughSsh(gateways, host, port, options)
  }

  /** A refused connection still shows that the host is directly reachable. */
  const isConnectionRefused = (error: unknown): boolean =>
    error instanceof ProblemError && /ECONNREFUSED/.test(String(error.problem.data.reason))

  /** Dials directly, and also through SSH if that takes long. Remembers the route that works. */
  const detectRoute: Dial = async (host, port, options) => {
    const startedMs = performance.now()
    const directDial = dialDirectly(host, port, options)
    const directResponded = directDial.then(
      () => true,
      (error: unknown) => isConnectionRefused(error),
    )

    // True = the host responded, false = the dial failed, undefined = still pending.
    const earlyResult = await Promise.race([
      directResponded,
      sleep(sshFallbackDelayMs, undefined, { ref: false }),
    ])
    if (earlyResult) route = 'direct'
    if (earlyResult !== undefined) return await directDial

    try {
      const timeoutMs = Math.max(1, options.timeoutMs - (performance.now() - startedMs))
      const socket = await Promise.any([
        directDial,
        dialViaGateways(host, port, { ...options, timeoutMs }),
      ])
      const hasDirectResponded = await Promise.race([directResponded, sleep(0, false)])
      route = hasDirectResponded ? 'direct' : 'ssh'
      if (route === 'ssh') {
        directDial.then((unusedSocket) => unusedSocket.destroy(), fallBackTo(undefined))
      }

      return socket
    } catch (error) {
      discardError(error)
      return await directDial
    }
  }

  return async (host, port, options) => {
    const sampleMachine = machines.find((machine) => machine.address === host) ?? machines[0]
    if (route === undefined && (await sampleMachine?.login())?.isBehindProxy) route = 'ssh'
    if (route === 'direct' || !sampleMachine) return await dialDirectly(host, port, options)

    const dial = route === 'ssh' ? dialViaGateways : detectRoute
    const connection = await dial(host, port, options)
    if (route === 'ssh') onSsh()
    return connection
  }
}

/**
 * How long a direct dial may take before SSH is tried too. Within one network, a response takes
 * about a millisecond, and a lost packet is resent only after a second.
 */
const sshFallbackDelayMs = 500
