import { existsSync } from 'node:fs'
import { listUndecidedProtections, protections } from '../../config/protections/protections.js'
import type { Emit } from '../../model/event.js'
import type { Target } from '../access/cluster-target.js'

/** Names each protection that a new cluster would have, unless the owner has switched it off. */
export const warnOfMissingProtections = (
  { cluster, state }: Pick<Target, 'cluster' | 'state'>,
  emit: Emit,
): void => {
  if (!existsSync(state.served)) return

  for (const name of listUndecidedProtections(cluster)) {
    const { title, line } = protections[name]
    const text = `missing, unlike in a new cluster: ${title}. Set ${line} in the cluster file, or see in quorate plan whether the next change switches it on`
    emit({ type: 'note', level: 'warning', text })
  }
}
