// Keeps an SSH session to each load balancer, in which a script reports whether that machine holds
// the virtual IP.

import { setMaxListeners } from 'node:events'
import { type Clock, pause } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import { renderAddressWatchScript } from '../../drill/probes/samplers/owner-script.js'
import type { Machine } from '../../machine/machine.js'
import { hasLogin } from '../../model/condition.js'
import type { Target } from '../access/cluster-target.js'
import { getReportTimeoutMs, type HolderTracker, holderHeartbeatMs } from './holders.js'

const loginTimeoutMs = 20_000
/**
 * SSH sessions are limited in time, because they buffer their output, and because the remote
 * process must exit even if the machine becomes unreachable.
 */
const maxSessionMs = 2 * 3_600_000
/** sshd may ban an address that fails to log in too often, so reconnects back off. */
const retryMs = { initial: 1000, max: 15_000 }

/**
 * Streams one load balancer's reports about the virtual IP to `holders` until the signal aborts,
 * and reconnects when they stop. Calls `onUpdate` after each report or lost connection.
 */
export const followBalancer = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  holders: HolderTracker,
  onUpdate: () => void,
  signal: AbortSignal,
  sleep: Clock['sleep'] = pause,
): Promise<void> => {
  let backoffMs = retryMs.initial
  let session = new AbortController()
  let timer: NodeJS.Timeout | undefined

  const closeSession = (): void => {
    clearTimeout(timer)
    timer = undefined
    session.abort()
  }

  const markUnreachable = (): void => {
    closeSession()
    holders.lose(machine.name)
    onUpdate()
  }

  const expectReportWithin = (ms: number): void => {
    clearTimeout(timer)
    // If this process was stalled, a report may be waiting. The second timer lets it be read first.
    timer = setTimeout(() => {
      timer = setTimeout(markUnreachable, 1)
    }, ms - 1)
  }

  signal.addEventListener('abort', closeSession)
  while (!signal.aborted) {
    session = new AbortController()
    const sessionSignal = session.signal
    const startedMs = performance.now()
    if (!timer) expectReportWithin(loginTimeoutMs)

    const onLine = (line: string): void => {
      // `+` and `-` lines report that the address was added or removed. A `.` line is a heartbeat,
      // which ends in 1 if the machine has the address.
      const report = /^(?:([+-]) [\d. ]+|\. [\d.]+ ([01]))$/.exec(line)
      if (!report || sessionSignal.aborted) return

      const [, transition, heartbeatState] = report
      const holdsVirtualIp = transition === '+' || heartbeatState === '1'
      backoffMs = retryMs.initial
      expectReportWithin(getReportTimeoutMs(holdsVirtualIp))

      holders.report(machine.name, holdsVirtualIp, Date.now())
      onUpdate()
    }

    const { idle: idleMs, holding: holdingMs } = holderHeartbeatMs
    const script = renderAddressWatchScript(holders.address, idleMs, holdingMs)

    // The error is dropped, because the checks report why a load balancer does not respond.
    await machine
      .sh(script, {
        onLine,
        timeoutMs: maxSessionMs,
        signal: sessionSignal,
      })
      .catch(fallBackTo(undefined))

    // A session that has reached its time limit is replaced without a pause.
    if (signal.aborted || performance.now() - startedMs >= maxSessionMs - 1000) continue

    if (!sessionSignal.aborted) markUnreachable()
    await sleep(backoffMs, signal)
    backoffMs = Math.min(2 * backoffMs, retryMs.max)
  }
}

/** Follows all load balancers. Returns a function that stops following and closes the fleet. */
export const followHolders = (
  { cluster, fleet }: Target,
  holders: HolderTracker,
  onUpdate: () => void,
): (() => Promise<void>) => {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)

  const followers = holders.balancers.map((name) =>
    hasLogin(cluster, name)
      ? followBalancer(fleet.machine(name), holders, onUpdate, controller.signal)
      : holders.lose(name),
  )

  return async () => {
    controller.abort()
    await Promise.all(followers)
    await fleet.close()
  }
}
