import { existsSync } from 'node:fs'
import { listUndecidedProtections, protections } from '../../config/protections/protections.js'
import type { Emit } from '../../model/event.js'
import { problem } from '../../model/problem.js'
import type { Target } from '../access/cluster-target.js'

/** Names each protection that a new cluster would have, unless the owner has switched it off. */
export const warnOfMissingProtections = (
  { cluster, state }: Pick<Target, 'cluster' | 'state'>,
  emit: Emit,
): void => {
  if (!existsSync(state.served)) return

  for (const name of listUndecidedProtections(cluster)) {
    const { title, line } = protections[name]
    const data = { cluster: cluster.name, title, line }
    emit({ type: 'warned', problem: problem('protection-missing', data, { severity: 'warning' }) })
  }
}
