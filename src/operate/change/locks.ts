import { resolve } from 'node:path'
import { processLockId } from '../../machine/process-lock.js'
import { takeHostLock } from '../../run/host-lock.js'
import { openJournal } from '../../run/journal.js'
import { takeLock } from '../../run/lock.js'
import { logIn } from '../access/log-in.js'
import { type Target, targetOf } from '../access/place.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { meetingHosts } from '../state/applied.js'
import { requireNotObserved } from '../state/observed.js'
import { journalOf, lockOf, type Place, stateOf } from '../state/state.js'
import type { Command, Outcome } from './command.js'
import type { HostsLocked } from './context.js'

/** A cluster that is locked for this command. */
export interface Changed {
  cluster: { name: string; machines?: readonly { name: string }[] }
  state: { place: Place }
}

/** The commands that leave a cluster as it was, or take it over. */
const forObserved = /^(adopt|backup|drill|heal)\b/

/**
 * Takes the lock of each cluster on this computer, writes events to the journal of the first one,
 * begins with `run.started` and always ends with `run.finished`. Throws cluster-locked if another
 * quorate process is changing one of them, and cluster-only-observed.
 */
export const changing = async <T>(
  verb: string,
  clusters: readonly [Changed, ...Changed[]],
  { emit, listen, dryRun }: Pick<ChangeOptions, 'emit' | 'listen' | 'dryRun'>,
  work: () => Promise<T>,
  outcomeOf: (result: T) => Outcome,
): Promise<T> => {
  if (dryRun) throw new Error(`${verb} has no dry run`)

  const startedMs = performance.now()
  const held: { release(): Promise<void> }[] = []
  let outcome = { ok: false, changed: 0 }

  try {
    for (const { cluster, state } of clusters) {
      held.unshift(await takeLock(lockOf(cluster.name, state.place), verb, () => new Date()))
    }

    const [{ cluster, state }] = clusters
    if (!forObserved.test(verb)) await requireNotObserved(stateOf(cluster.name, state.place))
    held.unshift({
      release: (await openJournal(journalOf(cluster.name, state.place), { listen, emit })).close,
    })

    const machines = cluster.machines?.map((machine) => machine.name) ?? []
    emit({ type: 'run.started', verb, cluster: cluster.name, place: state.place, machines })

    const result = await work()
    const { ok = true, changed } = outcomeOf(result)
    outcome = { ok, changed }
    return result
  } finally {
    emit({ type: 'run.finished', verb, ...outcome, ms: performance.now() - startedMs })
    for (const one of held) await one.release()
  }
}

/**
 * Holds the lock on the hosts while `work` runs, because operators on different computers share
 * only the hosts. Requires the lock on this computer (`changing`). Lab machines are accessible only
 * from this computer. If the lock is lost, the signal of the work is aborted with the problem as
 * its reason, and the fleet of the target sends no further command, except with `mustUndo`: then
 * the work reverts its own changes.
 */
export const onHosts = async <T, O extends CommandOptions>(
  verb: string,
  { cluster, provider, fleet, state }: Target,
  options: O,
  work: (options: O & HostsLocked) => Promise<T>,
  { mustUndo = false }: { mustUndo?: boolean } = {},
): Promise<T> => {
  if (provider.isLocal) return work({ ...options, requireLock: () => {} })

  const stop = new AbortController()
  // The lock has its own connections, because it is released after the work has closed its
  // connections.
  const meeting = targetOf(cluster, state.place).fleet
  try {
    const hosts = meetingHosts(cluster).map((host) => meeting.machine(host.name))
    const computer = await processLockId(resolve(lockOf(cluster.name, state.place)))
    const lock = await takeHostLock(hosts, {
      verb,
      computer,
      onLost: (reason) => stop.abort(reason),
    })

    if (!mustUndo) fleet.guard?.(lock.check)
    try {
      const signal = AbortSignal.any([options.signal, stop.signal])
      return await work({
        ...options,
        signal,
        requireLock: lock.check,
        whileRebooting: lock.whileRebooting,
      })
    } finally {
      fleet.guard?.(() => {})
      await lock.release()
    }
  } finally {
    await meeting.close()
  }
}

/** A drill also injects faults into the host cluster of a hosted control plane. */
export const withHostCluster = ({ cluster, state }: Target): [Changed, ...Changed[]] => {
  const host = cluster.hosted?.host
  return [{ cluster, state }, ...(host ? [{ cluster: host, state }] : [])]
}

/** A host may wait for its name server or directory. */
const slowLoginMs = 30_000

/**
 * Holds both locks for the whole command, so no other operator can change the cluster between two
 * of its parts.
 */
export const withLocks = <Result, Options extends ChangeOptions>(
  { verb, intent, outcomeOf }: Command<Result, Options>,
  target: Target,
  options: Options,
  work: (options: Options & HostsLocked) => Promise<Result>,
): Promise<Result> => {
  const isDrill = intent.kind === 'drill'
  const closing = (locked: Options & HostsLocked): Promise<Result> =>
    work(locked).finally(() => target.fleet.close())

  const locked = async (): Promise<Result> => {
    // A login takes about eight round trips, so those for the work run while the lock is taken.
    const over = new AbortController()
    const logins = logIn(target, AbortSignal.any([options.signal, over.signal]), slowLoginMs)
    try {
      return await onHosts(verb, target, options, closing, { mustUndo: isDrill })
    } finally {
      over.abort(new Error('the command has ended'))
      await logins
      // The work has not run if the lock was refused.
      await target.fleet.close()
    }
  }

  return changing(verb, isDrill ? withHostCluster(target) : [target], options, locked, outcomeOf)
}
