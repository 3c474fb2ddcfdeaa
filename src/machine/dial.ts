import { createConnection, type NetConnectOpts, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { describeError } from '../base/reason.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { ProblemError, problemError } from '../model/problem.js'
import type { Fleet } from './fleet.js'
import type { SshMachine } from './ssh.js'

type Dial = Fleet['dial']
type DialOptions = Parameters<Dial>[2]

const open = (
  to: NetConnectOpts,
  host: string,
  port: number,
  { timeoutMs, signal }: DialOptions,
): Promise<Socket> =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const socket = createConnection(to)

    const settle = (): void => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
      socket.removeAllListeners('error')
    }

    const fail = (why: unknown): void => {
      settle()
      socket.on('error', fallBackTo(undefined))
      socket.destroy()
      reject(why)
    }

    const onAbort = (): void => fail(signal?.reason)
    const timer = setTimeout(
      () =>
        fail(
          problemError('machine-port-unreachable', {
            host,
            port,
            reason: `no answer within ${timeoutMs} ms`,
          }),
        ),
      timeoutMs,
    )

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
      settle()
      resolve(socket)
    })
  })

/** Connects from this computer. */
export const dialDirectly: Dial = (host, port, options) =>
  open({ host, port, noDelay: true }, host, port, options)

/** Connects from the first of these machines that can forward the port. */
export const dialThrough = async (
  gateways: readonly SshMachine[],
  host: string,
  port: number,
  options: DialOptions,
): Promise<Socket> => {
  const startedMs = performance.now()
  const late = sleep(options.timeoutMs, undefined, { ref: false }).then(() => {
    throw problemError('machine-port-unreachable', {
      host,
      port,
      reason: `no answer over SSH within ${options.timeoutMs} ms`,
    })
  })

  const path = await Promise.race([
    Promise.any(gateways.map((gateway) => gateway.forward(host, port))),
    late,
  ]).catch((error: unknown) => {
    const [first = error] = error instanceof AggregateError ? error.errors : []
    throw problemError(
      'machine-port-unreachable',
      { host, port, reason: describeError(first) },
      { cause: first },
    )
  })

  const leftMs = Math.max(1, options.timeoutMs - (performance.now() - startedMs))
  return await open({ path }, host, port, { ...options, timeoutMs: leftMs })
}

/**
 * For addresses that do not belong to a machine, such as the virtual IP: the number of machines
 * that are tried.
 */
const mostGateways = 3

/**
 * Connects to ports of hosts. Connects directly, or through SSH if the hosts are behind a jump host
 * or a firewall allows only SSH. The first response decides this for all later connections.
 * Otherwise, a connection through SSH could hide an outage. `onSsh` is called after each connection
 * through SSH.
 */
export const dialHosts = (machines: readonly SshMachine[], onSsh: () => void = () => {}): Dial => {
  let way: 'direct' | 'ssh' | undefined

  const throughSsh: Dial = async (host, port, options) => {
    const own = machines.filter((machine) => machine.address === host)
    const gateways = own.length > 0 ? own : machines.slice(0, mostGateways)
    return await dialThrough(gateways, host, port, options)
  }

  /** A refused connection is also a response. */
  const isAnswer = (error: unknown): boolean =>
    error instanceof ProblemError && /ECONNREFUSED/.test(String(error.problem.data.reason))

  const findWay: Dial = async (host, port, options) => {
    const startedMs = performance.now()
    const direct = dialDirectly(host, port, options)
    const answered = direct.then(
      () => true,
      (error: unknown) => isAnswer(error),
    )
    const early = await Promise.race([answered, sleep(silenceMs, undefined, { ref: false })])
    if (early) way = 'direct'
    if (early !== undefined) return await direct

    try {
      const timeoutMs = Math.max(1, options.timeoutMs - (performance.now() - startedMs))
      const socket = await Promise.any([direct, throughSsh(host, port, { ...options, timeoutMs })])
      way = (await Promise.race([answered, sleep(0, false)])) ? 'direct' : 'ssh'
      if (way === 'ssh') direct.then((late) => late.destroy(), fallBackTo(undefined))

      return socket
    } catch (error) {
      discardError(error)
      return await direct
    }
  }

  return async (host, port, options) => {
    const [nearest] = machines.filter((machine) => machine.address === host).concat(machines)
    if (way === undefined && (await nearest?.login())?.isBehindProxy) way = 'ssh'
    if (way === 'direct' || !nearest) return await dialDirectly(host, port, options)

    const connection = await (way === 'ssh' ? throughSsh : findWay)(host, port, options)
    if (way === 'ssh') onSsh()
    return connection
  }
}

/**
 * Within one network, a response takes about a millisecond. A lost packet is sent again after a
 * second.
 */
const silenceMs = 500
