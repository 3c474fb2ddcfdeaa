import { fitBuiltInCluster } from '../access/built-in-cluster.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { loadHostsTarget } from '../access/find-target.js'
import { loadClusterOrDefault } from '../access/load.js'
import type { Intent } from '../change/command.js'
import { runChange } from '../change/path.js'
import { withDefaultsIfNew } from '../defaults/switch-on.js'
import type { ApplyOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'

export type { ApplyResult }

const applyFile = async (
  commandName: string,
  target: Target,
  intent: Omit<Intent, 'kind'>,
  options: ApplyOptions,
): Promise<ApplyResult> => {
  const command = buildApplyCommand(commandName, intent, { addons: 'all', withDefaults: true })
  return runChange(command, await withDefaultsIfNew(target), options)
}

/**
 * Creates the lab machines and builds the cluster on them. Runs only missing steps. Throws the
 * refusals, or the problems of failed steps.
 */
export const up = async (file: string | undefined, options: ApplyOptions): Promise<ApplyResult> => {
  const cluster = await (file === undefined
    ? fitBuiltInCluster(options.emit)
    : loadClusterOrDefault(file, options.emit, 'lab'))

  const target = createTarget(cluster, 'lab')
  return applyFile('up', target, { file, version: 'newer', leaving: 'any' }, options)
}

/** Builds or changes the cluster on existing hosts, so that it matches the cluster file. */
export const apply = async (file: string, options: ApplyOptions): Promise<ApplyResult> => {
  const target = await loadHostsTarget(file, options.emit)

  const leaving = options.removeMachines ? 'any' : []
  return applyFile('apply', target, { file, version: 'newer', leaving }, options)
}
