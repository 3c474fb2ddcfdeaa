import { setMaxListeners } from 'node:events'
import { type Clock, pause } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import { ownerScript } from '../../drill/probes/samplers/owner-script.js'
import type { Machine } from '../../machine/machine.js'
import { hasLogin } from '../../model/condition.js'
import type { Target } from '../access/place.js'
import { beatMs, type Holders, silentAfterMs } from './holders.js'

const loginMs = 20_000
/**
 * A session keeps its output, and its program must end on a machine that this computer no longer
 * reaches.
 */
const sessionMs = 2 * 3_600_000
/** sshd may ban an address that fails to log in too often. */
const retryMs = { first: 1000, most: 15_000 }

/**
 * Passes the reports of one balancer to `holders` until the signal aborts, and connects again when
 * they stop. Calls `heard` after each.
 */
export const followBalancer = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  holders: Holders,
  heard: () => void,
  signal: AbortSignal,
  sleep: Clock['sleep'] = pause,
): Promise<void> => {
  let waitMs = retryMs.first
  let session = new AbortController()
  let timer: NodeJS.Timeout | undefined

  const end = (): void => {
    clearTimeout(timer)
    timer = undefined
    session.abort()
  }

  const lose = (): void => {
    end()
    holders.lose(machine.name)
    heard()
  }

  const expectWithin = (ms: number): void => {
    clearTimeout(timer)
    // If this process was late itself, a report is waiting to be read.
    timer = setTimeout(() => {
      timer = setTimeout(lose, 1)
    }, ms - 1)
  }

  signal.addEventListener('abort', end)
  while (!signal.aborted) {
    session = new AbortController()
    const [own, beganMs] = [session.signal, performance.now()]
    if (!timer) expectWithin(loginMs)

    const onLine = (line: string): void => {
      const report = /^(?:([+-]) [\d. ]+|\. [\d.]+ ([01]))$/.exec(line)
      if (!report || own.aborted) return

      const holds = report[1] === '+' || report[2] === '1'
      waitMs = retryMs.first
      expectWithin(silentAfterMs(holds))

      holders.report(machine.name, holds, Date.now())
      heard()
    }

    // The checks tell why a balancer does not respond.
    await machine
      .sh(ownerScript(holders.address, beatMs.idle, beatMs.holding), {
        onLine,
        timeoutMs: sessionMs,
        signal: own,
      })
      .catch(fallBackTo(undefined))

    // The next session continues one whose time is over.
    if (signal.aborted || performance.now() - beganMs >= sessionMs - 1000) continue

    if (!own.aborted) lose()
    await sleep(waitMs, signal)
    waitMs = Math.min(2 * waitMs, retryMs.most)
  }
}

/** Follows all balancers. Returns the function that ends this and closes the fleet. */
export const followHolders = (
  { cluster, fleet }: Target,
  holders: Holders,
  heard: () => void,
): (() => Promise<void>) => {
  const stop = new AbortController()
  setMaxListeners(0, stop.signal)

  const following = holders.balancers.map((name) =>
    hasLogin(cluster, name)
      ? followBalancer(fleet.machine(name), holders, heard, stop.signal)
      : holders.lose(name),
  )

  return async () => {
    stop.abort()
    await Promise.all(following)
    await fleet.close()
  }
}
