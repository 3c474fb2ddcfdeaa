// Two locks prevent concurrent changes of a cluster: a local one against other quorate processes on
// this computer, and one on the hosts against operators on other computers.

import { resolve } from 'node:path'
import { createSharedSignal } from '../../base/shared-signal.js'
import { processLockId } from '../../machine/process-lock.js'
import { requireFreeHostLock, takeHostLock } from '../../run/host-lock.js'
import { openJournal } from '../../run/journal.js'
import { requireFreeLock, takeLock } from '../../run/lock.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { logIn } from '../access/log-in.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { listCoordinationHosts } from '../state/applied.js'
import { requireNotObserved } from '../state/observed.js'
import { getJournalPath, getLockPath, getStateDir, type ProviderName } from '../state/state.js'
import type { ChangeOutcome, Command, Intent } from './command.js'
import type { HostsLocked } from './context.js'

/** Identifies a cluster for its lock and its journal. */
export interface ClusterToLock {
  cluster: { name: string; machines?: readonly { name: string }[] }
  state: { providerName: ProviderName }
  /** Names the lock and the journal, if the name of the cluster is not unique. */
  stateName?: string
}

interface LocalLockOptions extends Pick<ChangeOptions, 'emit' | 'listen' | 'dryRun'> {
  skipsJournal?: boolean | undefined
  /**
   * The command may run on an observed cluster (one that quorate does not manage), because it
   * leaves it as it was or takes it over.
   */
  allowsObserved?: boolean
}

/**
 * Runs `work` while holding the local lock of each cluster, and writes its events to the journal of
 * the first cluster. Emits `run.started` before the work, and always `run.finished`. Throws
 * cluster-locked if another quorate process is changing one of the clusters, and
 * cluster-only-observed.
 */
export const withLocalLocks = async <T>(
  commandName: string,
  clusters: readonly [ClusterToLock, ...ClusterToLock[]],
  { emit, listen, dryRun, skipsJournal, allowsObserved }: LocalLockOptions,
  work: () => Promise<T>,
  getOutcome: (result: T) => ChangeOutcome,
): Promise<T> => {
  if (dryRun) throw new Error(`${commandName} has no dry run`)

  const startedMs = performance.now()
  const resources: { release(): Promise<void> }[] = []
  let outcome = { ok: false, changed: 0 }

  try {
    for (const { cluster, state, stateName = cluster.name } of clusters) {
      const lock = await takeLock(
        getLockPath(stateName, state.providerName),
        commandName,
        () => new Date(),
      )
      resources.unshift(lock)
    }

    const [{ cluster, state, stateName = cluster.name }] = clusters
    if (!allowsObserved) {
      await requireNotObserved(getStateDir(cluster.name, state.providerName))
    }

    if (!skipsJournal) {
      const path = getJournalPath(stateName, state.providerName)
      const journal = await openJournal(path, { listen, emit })
      resources.unshift({ release: journal.close })
    }

    const machines = cluster.machines?.map((machine) => machine.name) ?? []
    emit({
      type: 'run.started',
      verb: commandName,
      cluster: cluster.name,
      place: state.providerName,
      machines,
      steps: 0,
    })

    const result = await work()
    const { ok = true, changed } = getOutcome(result)
    outcome = { ok, changed }
    return result
  } finally {
    emit({ type: 'run.finished', verb: commandName, ...outcome, ms: performance.now() - startedMs })
    for (const resource of resources) await resource.release()
  }
}

/**
 * Runs `work` while holding the lock on the hosts, which are all that operators on different
 * computers share. The caller must hold the local lock (`withLocalLocks`). A lab needs no such
 * lock, because only this computer can reach it.
 *
 * If the lock is lost, the work's signal is aborted with the problem as its reason, and the
 * target's fleet sends no more commands. With `mustUndo` the fleet stays usable, so that the work
 * can revert its own changes.
 */
export const withHostsLock = async <T, O extends CommandOptions>(
  commandName: string,
  { cluster, provider, fleet, state }: Target,
  options: O,
  work: (options: O & HostsLocked) => Promise<T>,
  { mustUndo = false }: { mustUndo?: boolean } = {},
): Promise<T> => {
  if (provider.isLocal) return work({ ...options, requireLock: () => {} })

  const lockLost = new AbortController()

  // The lock has its own connections, because it is released after the work has closed its
  // connections.
  const lockFleet = createTarget(cluster, state.providerName).fleet

  try {
    const hosts = listCoordinationHosts(cluster).map((host) => lockFleet.machine(host.name))
    const lock = await takeHostLock(hosts, {
      verb: commandName,
      computer: await readLocalLockId({ cluster, state }),
      onLost: (reason) => lockLost.abort(reason),
    })

    if (!mustUndo) fleet.guard?.(lock.check)
    try {
      const signal = createSharedSignal([options.signal, lockLost.signal])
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
    await lockFleet.close()
  }
}

/**
 * Lists the clusters that a drill must lock. It also injects faults into the cluster that runs a
 * hosted control plane.
 */
export const includeHostCluster = ({
  cluster,
  state,
}: Target): [ClusterToLock, ...ClusterToLock[]] => {
  const host = cluster.hosted?.host
  return [{ cluster, state }, ...(host ? [{ cluster: host, state }] : [])]
}

const listClustersToLock = (
  { kind }: Intent,
  target: Target,
): [ClusterToLock, ...ClusterToLock[]] => (kind === 'drill' ? includeHostCluster(target) : [target])

/** Throws cluster-locked if `withLocalLocks` would. Takes no lock. */
export const requireLocallyUnlocked = async (clusters: readonly ClusterToLock[]): Promise<void> => {
  for (const { cluster, state, stateName = cluster.name } of clusters) {
    await requireFreeLock(getLockPath(stateName, state.providerName), () => new Date())
  }
}

/** Throws cluster-locked if `withLocks` would. Takes no lock, so it makes no other command fail. */
export const requireUnlocked = async (intent: Intent, target: Target): Promise<void> => {
  const { cluster, provider, fleet } = target
  await requireLocallyUnlocked(listClustersToLock(intent, target))
  if (provider.isLocal) return

  const hosts = listCoordinationHosts(cluster).map((host) => fleet.machine(host.name))
  await requireFreeHostLock(hosts, { computer: await readLocalLockId(target) })
}

const readLocalLockId = ({ cluster, state }: ClusterToLock): Promise<string> =>
  processLockId(resolve(getLockPath(cluster.name, state.providerName)))

/** Long, because during an SSH login a host may have to wait for DNS or for its user directory. */
const loginTimeoutMs = 30_000

/**
 * Holds the local lock and the lock on the hosts for a whole command, so that no other operator can
 * change the cluster between two of its parts. A dry run that needs the locks gets no journal.
 */
export const withLocks = <Result, Options extends ChangeOptions>(
  { verb: commandName, intent, getOutcome }: Command<Result, Options>,
  target: Target,
  options: Options,
  work: (options: Options & HostsLocked) => Promise<Result>,
): Promise<Result> => {
  const isDrill = intent.kind === 'drill'
  const runAndClose = (lockedOptions: Options & HostsLocked): Promise<Result> =>
    work(lockedOptions).finally(() => target.fleet.close())

  const lockHostsAndRun = async (): Promise<Result> => {
    // A login takes about eight round trips, so the work's connections are opened while the lock is
    // being acquired.
    const loginController = new AbortController()
    const logins = logIn(
      target,
      createSharedSignal([options.signal, loginController.signal]),
      loginTimeoutMs,
    )

    try {
      return await withHostsLock(commandName, target, options, runAndClose, { mustUndo: isDrill })
    } finally {
      loginController.abort(new Error('the command has ended'))
      await logins
      // If the lock was refused, `runAndClose` has not closed the fleet.
      await target.fleet.close()
    }
  }

  return withLocalLocks(
    commandName,
    listClustersToLock(intent, target),
    {
      emit: options.emit,
      listen: options.listen,
      skipsJournal: options.dryRun,
      allowsObserved: isDrill,
    },
    lockHostsAndRun,
    getOutcome,
  )
}
