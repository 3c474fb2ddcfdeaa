import { fallBackTo } from '../../base/trace.js'
import type { Emit } from '../../model/event.js'
import type { Excused } from '../../model/excused.js'
import type { HostLock } from '../../run/host-lock.js'
import { reachedAs, type Target, targetOf } from '../access/place.js'
import type { Session } from '../access/session.js'
import { openReader } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { type Baseline, observeBaseline } from './baseline.js'
import { excusesOf } from './excuses.js'
import { type Identified, unreachableOf } from './identify.js'

/** Options that work receives only while the lock on the hosts is held. */
export interface HostsLocked {
  /** Throws host-lock-lost. Every fleet that changes the hosts calls it before each command. */
  requireLock: () => void
  /** Absent if no host has a lock. */
  whileRebooting?: HostLock['whileRebooting']
}

/** What `runChange` passes to a command. */
export interface Context<Options extends CommandOptions = CommandOptions> {
  /** The target's connections stay open until the command ends. */
  target: Target
  /** The signal in these options also aborts if the lock on the hosts is lost. */
  options: Options & HostsLocked & { excused: Excused }
  baseline: Baseline
  /** Returns a read-only session of the running cluster. All calls share one session. */
  session: () => Promise<Session>
}

/** Several stages can find the same problem. */
const deduplicateWarnings = (emit: Emit): Emit => {
  const emittedWarnings = new Set<string>()

  return (event) => {
    if (event.type === 'warned') {
      const key = JSON.stringify(event.problem)
      if (emittedWarnings.has(key)) return
      emittedWarnings.add(key)
    }

    emit(event)
  }
}

const formatAddresses = ({ cluster }: Pick<Target, 'cluster'>): string =>
  cluster.machines.map(({ name, address }) => `${name} ${address}`).join()

/**
 * A command that applies the file targets the desired cluster, so the running one is taken from the
 * records. All other commands already target the running cluster.
 */
const getRunningTarget = ({ intent, files: [running] }: Identified, target: Target): Target => {
  if (intent.kind !== 'apply' || !running) return target

  const cluster = reachedAs(target.cluster, running)
  const canReuseFleet = formatAddresses({ cluster }) === formatAddresses(target)
  return canReuseFleet ? { ...target, cluster } : targetOf(cluster, target.state.providerName)
}

/** Observes the baseline, runs `work` with the resulting context, and closes the session. */
export const withBaseline = async <Result, Options extends CommandOptions>(
  identified: Identified,
  commandTarget: Target,
  lockedOptions: Options & HostsLocked,
  work: (context: Context<Options>) => Promise<Result>,
): Promise<Result> => {
  const target = { ...commandTarget, fleet: { ...commandTarget.fleet, close: async () => {} } }
  const options = { ...lockedOptions, emit: deduplicateWarnings(lockedOptions.emit) }

  // When the file is applied, a name may refer to a different machine in the running cluster.
  const unreachable = identified.intent.kind === 'apply' ? [] : unreachableOf(identified)
  let sessionPromise: Promise<Session> | undefined

  const getSession = (): Promise<Session> => {
    sessionPromise ??= openReader(getRunningTarget(identified, target), { ...options, unreachable })
    return sessionPromise
  }

  try {
    const baseline = await observeBaseline(identified, getSession)
    const excused = excusesOf(baseline)
    return await work({
      target,
      options: { ...options, excused },
      baseline,
      session: async () => ({ ...(await getSession()), excused }),
    })
  } finally {
    // If the session failed to open, the caller of `getSession` has already received the error.
    await sessionPromise?.then((session) => session.close(), fallBackTo(undefined))
  }
}
