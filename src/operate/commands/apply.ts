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

  return change(
    applying('up', { file, version: 'newer', leaving: 'any' }, { addons: 'all' }),
    targetOf(cluster, 'lab'),
    options,
  )
}

/** The same on existing hosts. */
export const apply = async (file: string, options: ApplyOptions): Promise<ApplyResult> => {
  const target = targetOf(await loadOrDefault(file, options.emit, 'hosts'), 'hosts')
  return change(
    applying(
      'apply',
      { file, version: 'newer', leaving: options.removeMachines ? 'any' : [] },
      { addons: 'all' },
    ),
    target,
    options,
  )
}
