import { changedFields } from '../../../config/changed-fields.js'
import { type Problem, problem } from '../../../model/problem.js'
import { describeChange } from '../../state/applied.js'
import type { Identified } from '../identify.js'
import { versionsIn } from '../versions.js'

/**
 * After an interrupted restore, some machines may have the data of the backup and others the
 * previous data. Another command could turn them into two etcd clusters.
 */
export const unfinishedRestore = ({ intended }: Pick<Identified, 'intended'>): Problem[] => {
  if (intended?.restore?.stage !== 'stop') return []

  return [problem('restore-unfinished', { backup: intended.restore.backup })]
}

/**
 * Refuses a drill after an interrupted change, because the cluster may need the remaining steps to
 * survive a fault.
 */
export const unfinishedChange = ({ intended, intent }: Identified): Problem[] => {
  if (!intended || intent.force) return []

  return [problem('drill-during-change', { change: describeChange(intended) })]
}

/**
 * Whether a change of the settings or machines has not been completed. Then only the file says
 * whether it is resumed or rolled back.
 */
export const hasOpenSettings = ({
  applied,
  intended,
}: Pick<Identified, 'applied' | 'intended'>): boolean => {
  if (!intended) return false
  if (!applied) return true

  return changedFields(applied.cluster, intended.cluster).length > 0
}

/**
 * Refuses to change keys during an unfinished change, which may have stopped because one of its
 * settings breaks machines.
 */
export const keysDuringChange = (identified: Identified): Problem[] => {
  const { intent, intended } = identified
  if (!intent.onlyKeys || !intended || !hasOpenSettings(identified)) return []

  return [problem('keys-during-change', { change: describeChange(intended) })]
}

/**
 * An outdated copy of the file must not change the Kubernetes version. An interrupted version
 * change may be resumed.
 */
export const otherVersion = (identified: Identified): Problem[] => {
  const versionChange = versionsIn(identified)
  if (!versionChange || versionChange.continues) return []

  const { from, to, back: isDowngrade } = versionChange
  const { version: allowedChange, file = identified.cluster.name } = identified.intent
  if (allowedChange === 'any') return []
  if (allowedChange === 'newer' && !isDowngrade) return []

  const flags = isDowngrade ? `--back --to ${to}` : `--to ${to}`
  return [problem('version-in-file-differs', { from, to, file, flags })]
}
