import { fitBuiltIn } from '../access/built-in.js'
import { loadOrDefault } from '../access/load.js'
import { targetOf } from '../access/place.js'
import { change } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { applying } from '../reconcile/apply.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'

export type { ApplyResult }

/**
 * Creates the lab machines and builds the cluster on them. Runs only missing steps. Throws the
 * refusals, or the problems of failed steps.
 */
export const up = async (file: string | undefined, options: ApplyOptions): Promise<ApplyResult> => {
  const cluster = await (file === undefined
    ? fitBuiltIn(options.emit)
    : loadOrDefault(file, options.emit, 'lab'))

  const command = applying('up', { file, version: 'newer', leaving: 'any' }, { addons: 'all' })
  return change(command, targetOf(cluster, 'lab'), options)
}

/** Builds or changes the cluster on existing hosts, so that it matches the cluster file. */
export const apply = async (file: string, options: ApplyOptions): Promise<ApplyResult> => {
  const cluster = await loadOrDefault(file, options.emit, 'hosts')
  const target = targetOf(cluster, 'hosts')

  const leaving = options.removeMachines ? 'any' : []
  const command = applying('apply', { file, version: 'newer', leaving }, { addons: 'all' })
  return change(command, target, options)
}
