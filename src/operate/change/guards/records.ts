// Guards based on the change records: `applied` is the last completed change, and `intended` one
// that was started and not completed. Each guard returns its reasons to refuse a new change.

import { listChangedFields } from '../../../config/changed-fields.js'
import { type Problem, problem } from '../../../model/problem.js'
import { describeChange } from '../../state/applied.js'
import type { IdentifiedCluster } from '../identify.js'
import { detectVersionChange } from '../versions.js'

/**
 * Refuses a change after a restore was interrupted in its first stage, `stop`. Some machines may
 * have the data of the backup and others the previous data. Another command could turn them into
 * two etcd clusters.
 */
export const refuseUnfinishedRestore = ({
  intended,
}: Pick<IdentifiedCluster, 'intended'>): Problem[] => {
  if (intended?.restore?.stage !== 'stop') return []

  return [problem('restore-unfinished', { backup: intended.restore.backup })]
}

/**
 * Refuses a drill after an interrupted change, because the cluster may need the remaining steps to
 * survive a fault.
 */
export const refuseUnfinishedChange = ({ intended, intent }: IdentifiedCluster): Problem[] => {
  if (!intended || intent.force) return []

  return [problem('drill-during-change', { change: describeChange(intended) })]
}

/**
 * Whether a change of the settings or machines has not been completed. Then only the file says
 * whether it is resumed or rolled back.
 */
export const hasUnfinishedSpecChange = ({
  applied,
  intended,
}: Pick<IdentifiedCluster, 'applied' | 'intended'>): boolean => {
  if (!intended) return false
  if (!applied) return true

  return listChangedFields(applied.cluster, intended.cluster).length > 0
}

/**
 * Refuses to change keys during an unfinished change, which may have stopped because one of its
 * settings breaks machines.
 */
export const refuseKeysDuringChange = (identified: IdentifiedCluster): Problem[] => {
  const { intent, intended } = identified
  if (!intent.onlyKeys || !intended || !hasUnfinishedSpecChange(identified)) return []

  return [problem('keys-during-change', { change: describeChange(intended) })]
}

/**
 * An outdated copy of the file must not change the Kubernetes version. An interrupted version
 * change may be resumed.
 */
export const refuseUnrequestedVersion = (identified: IdentifiedCluster): Problem[] => {
  const versionChange = detectVersionChange(identified)
  if (!versionChange || versionChange.continues) return []

  const { from, to, back: isDowngrade } = versionChange
  const { version: allowedChange, file = identified.cluster.name } = identified.intent
  if (allowedChange === 'any') return []
  if (allowedChange === 'newer' && !isDowngrade) return []

  const flags = isDowngrade ? `--back --to ${to}` : `--to ${to}`
  return [problem('version-in-file-differs', { from, to, file, flags })]
}
