import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import {
  listRecordedMachines,
  type PowerAccess,
  restoreRecordedMachines,
} from '../../drill/faults/power/restore-power.js'
import { type UndoneFault, undoOpenFaults } from '../../drill/faults/undo-open-faults.js'
import { removeOrphanedNamespaces } from '../../drill/probes/namespace.js'
import type { Cluster } from '../../model/cluster.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findRunningTarget, withSession } from '../access/find-target.js'
import { DryRun } from '../change/dry-run.js'
import { planListedSteps } from '../change/listed-steps.js'
import {
  type ClusterToLock,
  includeHostCluster,
  requireLocallyUnlocked,
  withHostsLock,
  withLocalLocks,
} from '../change/locks.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import type { PowerOptions } from './drill-request.js'
import { getHostsPower, getTargetScope } from './drill-scope.js'

/**
 * Removes the namespaces of interrupted measurements. An API server may need some seconds to
 * respond after its fault was reverted. If none responds, the next measurement removes them.
 */
const removeNamespaces = async (
  { cluster, state }: Target,
  options: CommandOptions,
): Promise<void> => {
  const { signal, emit } = options
  const names = await withSession(
    createTarget(cluster, state.providerName),
    options,
    async ({ connections }) => {
      const client = await connections?.anyServer.ready(10_000, { signal })
      return client ? removeOrphanedNamespaces(client) : []
    },
  ).catch(fallBackTo<string[]>([]))

  for (const name of names) {
    emit({
      type: 'note',
      level: 'info',
      text: `removed the Kubernetes namespace ${name} of an interrupted command`,
    })
  }
}

/**
 * A killed drill leaves its lock file on the hosts. Acquiring and releasing the lock removes the
 * file, unless its holder is still running.
 */
const removeHostLock = async (target: Target, options: CommandOptions): Promise<void> => {
  try {
    await withHostsLock('heal', target, options, async () => undefined, { mustUndo: true })
  } catch (error) {
    const text = `the lock in /run/quorate stays on the hosts: ${describeError(error)}`
    options.emit({ type: 'note', level: 'warning', text })
  }
}

/** Runs `cleanUp` under the local locks, or throws its plan for a dry run. */
export const runHeal = async (
  clusters: readonly [ClusterToLock, ...ClusterToLock[]],
  power: PowerAccess | undefined,
  options: ChangeOptions,
  cleanUp: () => Promise<UndoneFault[]>,
): Promise<UndoneFault[]> => {
  if (!options.dryRun) {
    const lockOptions = { ...options, allowsObserved: true }
    return withLocalLocks('heal', clusters, lockOptions, cleanUp, (faults) => ({
      ok: true,
      changed: faults.length,
    }))
  }

  await requireLocallyUnlocked(clusters)

  const records = power ? await listRecordedMachines(power) : []
  const powerSteps = records.map(({ machine }) => ({
    id: `heal/power/${machine}`,
    title: `${machine} is turned on again`,
    machine,
  }))
  const step = {
    id: 'heal/faults',
    title: 'faults and namespaces that a drill has left are removed, if there are any',
  }

  throw new DryRun(planListedSteps(clusters[0].cluster.name, 'quorate heal', [...powerSteps, step]))
}

/**
 * Reverts all faults that drills left open on any machine, and removes the Kubernetes namespaces of
 * killed measurements. Throws cluster-locked while a drill from this computer is running.
 */
export const heal = async (
  file: string | undefined,
  options: ChangeOptions & PowerOptions,
): Promise<{ cluster: Cluster; healed: UndoneFault[] }> => {
  const target = await findRunningTarget(file, options.emit)
  const scope = getTargetScope(target)
  const power = scope.lab ? undefined : getHostsPower(scope, options)

  const revertFaults = async (): Promise<UndoneFault[]> => [
    ...(power ? await restoreRecordedMachines(power, scope.cluster.machines) : []),
    ...(await undoOpenFaults(scope)),
  ]

  const healed = await runHeal(includeHostCluster(target), power, options, async () => {
    const revertedFaults = await revertFaults().finally(() => scope.fleet.close())
    await removeNamespaces(target, options)
    if (target.cluster.observed) await removeHostLock(target, options)
    return revertedFaults
  })

  return { cluster: target.cluster, healed }
}
