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

/** Proof that the work holds the lock on the hosts. */
export interface HostsLocked {
  /** Throws host-lock-lost. Every fleet that changes the hosts calls it before each command. */
  requireLock: () => void
  /** Absent if no host has a lock. */
  whileRebooting?: HostLock['whileRebooting']
}

/** What a command gets from the path. */
export interface Context<Options extends CommandOptions = CommandOptions> {
  /** Its connections stay open until the command ends. */
  target: Target
  /** Their signal also aborts if the lock on the hosts is lost. */
  options: Options & HostsLocked & { excused: Excused }
  baseline: Baseline
  /** A read-only session of the cluster as it runs, the same for each call. */
  session: () => Promise<Session>
}

/** Several stages can find the same problem. */
const warningOnce = (emit: Emit): Emit => {
  const warned = new Set<string>()
  return (event) => {
    const key = event.type === 'warned' ? JSON.stringify(event.problem) : undefined
    if (key !== undefined && warned.has(key)) return
    if (key !== undefined) warned.add(key)
    emit(event)
  }
}

const addressesOf = ({ cluster }: Pick<Target, 'cluster'>): string =>
  cluster.machines.map(({ name, address }) => `${name} ${address}`).join()

/**
 * The target of a command that applies the file is the cluster that is wanted. That of the others
 * is the running one already.
 */
const runningOf = ({ intent, files: [running] }: Identified, target: Target): Target => {
  if (intent.kind !== 'apply' || !running) return target

  const cluster = reachedAs(target.cluster, running)
  return addressesOf({ cluster }) === addressesOf(target)
    ? { ...target, cluster }
    : targetOf(cluster, target.state.place)
}

/** Observes the baseline, and closes its session after `work`. */
export const withBaseline = async <Result, Options extends CommandOptions>(
  identified: Identified,
  given: Target,
  locked: Options & HostsLocked,
  work: (context: Context<Options>) => Promise<Result>,
): Promise<Result> => {
  const target = { ...given, fleet: { ...given.fleet, close: async () => {} } }
  const options = { ...locked, emit: warningOnce(locked.emit) }

  // The running cluster can have another machine with the same name.
  const unreachable = identified.intent.kind === 'apply' ? [] : unreachableOf(identified)
  let opening: Promise<Session> | undefined

  const open = (): Promise<Session> => {
    opening ??= openReader(runningOf(identified, target), { ...options, unreachable })
    return opening
  }

  try {
    const baseline = await observeBaseline(identified, open)
    const excused = excusesOf(baseline)
    return await work({
      target,
      options: { ...options, excused },
      baseline,
      session: async () => ({ ...(await open()), excused }),
    })
  } finally {
    // The caller of `open` has got its error.
    await opening?.then((session) => session.close(), fallBackTo(undefined))
  }
}
