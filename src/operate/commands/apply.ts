import { fitBuiltInCluster } from '../access/built-in-cluster.js'
import { createTarget } from '../access/cluster-target.js'
import { loadClusterOrDefault } from '../access/load.js'
import { runChange } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'

export type { ApplyResult }

/**
 * Creates the lab machines and builds the cluster on them. Runs only missing steps. Throws the
 * refusals, or the problems of failed steps.
 */
export const up = async (file: string | undefined, options: ApplyOptions): Promise<ApplyResult> => {
  const cluster = await (file === undefined
    ? fitBuiltInCluster(options.emit)
    : loadClusterOrDefault(file, options.emit, 'lab'))

  const command = buildApplyCommand(
    'up',
    { file, version: 'newer', leaving: 'any' },
    { addons: 'all' },
  )
  return runChange(command, createTarget(cluster, 'lab'), options)
}

/** Builds or changes the cluster on existing hosts, so that it matches the cluster file. */
export const apply = async (file: string, options: ApplyOptions): Promise<ApplyResult> => {
  const cluster = await loadClusterOrDefault(file, options.emit, 'hosts')
  const target = createTarget(cluster, 'hosts')

  const leaving = options.removeMachines ? 'any' : []
  const command = buildApplyCommand('apply', { file, version: 'newer', leaving }, { addons: 'all' })
  return runChange(command, target, options)
}
