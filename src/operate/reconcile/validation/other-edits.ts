// Handles unapplied edits of the cluster file when a command has another purpose, such as renewing
// certificates: the command either applies them with a warning, or leaves them out. `applied` is
// the last completed change, and `intended` an unfinished one.

import { listChangedFields } from '../../../config/changed-fields.js'
import { isTakeoverUnfinished, readTakeover } from '../../../features/takeover/operate/record.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { problemError } from '../../../model/problem.js'
import { createTarget, type Target, withCurrentAccess } from '../../access/cluster-target.js'
import type { ChangeContext } from '../../change/context.js'
import { hasUnfinishedSpecChange } from '../../change/guards/records.js'
import { readApplied, readIntended } from '../../state/applied.js'

/** Warns of pending edits in the cluster file that a command applies along with its own change. */
export const warnOfOtherEdits = (
  { baseline: { applied }, options: { emit } }: ChangeContext,
  clusterInFile: Cluster,
): void => {
  const fields = applied ? listChangedFields(applied.cluster, clusterInFile).join(', ') : ''
  if (fields) {
    emit({
      type: 'note',
      level: 'warning',
      text: `also applies what has changed in the file since the last completed change: ${fields}`,
    })
  }
}

/**
 * Returns the target as of the last change, completed or not, for commands that change only keys.
 * Edits of the file must wait: for example, a machine that was removed from it would keep the
 * previous CA. Throws cluster-not-built.
 */
export const withoutOtherEdits = async (
  { cluster, provider, state }: Target,
  emit: Emit,
): Promise<Target> => {
  const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
  if (!applied) throw problemError('cluster-not-built', { cluster: cluster.name })

  const lastCluster = (intended ?? applied).cluster
  const fields = listChangedFields(lastCluster, cluster).join(', ')
  const hint = `To apply it, run quorate ${provider.applyCommand}`

  if (fields) {
    emit({
      type: 'note',
      level: 'warning',
      text: `leaves out what has changed in the file: ${fields}. ${hint}`,
    })
  }

  return createTarget(withCurrentAccess(cluster, lastCluster), state.providerName)
}

/** Whether a takeover or a change of the file has not been completed. */
export const isHalfApplied = async ({ state }: Target): Promise<boolean> => {
  const [takeover, applied, intended] = await Promise.all([
    readTakeover(state),
    readApplied(state),
    readIntended(state),
  ])

  return isTakeoverUnfinished(takeover) || hasUnfinishedSpecChange({ applied, intended })
}
