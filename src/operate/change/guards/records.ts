import { changedFields } from '../../../config/changed-fields.js'
import { type Problem, problem } from '../../../model/problem.js'
import { describeChange } from '../../state/applied.js'
import type { Identified } from '../identify.js'
import { versionsIn } from '../versions.js'

/**
 * Some machines may have the data of the backup, and others the previous data. With these, a
 * command could create two etcd clusters.
 */
export const unfinishedRestore = ({ intended }: Pick<Identified, 'intended'>): Problem[] =>
  intended?.restore?.stage === 'stop'
    ? [problem('restore-unfinished', { backup: intended.restore.backup })]
    : []

/** The next steps of an interrupted change may be necessary for the cluster to survive a fault. */
export const unfinishedChange = ({ intended, intent }: Identified): Problem[] =>
  intended && !intent.force
    ? [problem('drill-during-change', { change: describeChange(intended) })]
    : []

/**
 * Whether a change of the settings or machines has not been completed. Then only the file says
 * whether it continues or is reverted.
 */
export const hasOpenSettings = ({
  applied,
  intended,
}: Pick<Identified, 'applied' | 'intended'>): boolean =>
  intended !== undefined &&
  (!applied || changedFields(applied.cluster, intended.cluster).length > 0)

/** Such a change may have stopped because of a setting that breaks machines. */
export const keysDuringChange = (identified: Identified): Problem[] => {
  const { intent, intended } = identified
  return intent.onlyKeys && intended && hasOpenSettings(identified)
    ? [problem('keys-during-change', { change: describeChange(intended) })]
    : []
}

/**
 * An old copy of the file must not change the version of Kubernetes. An interrupted change
 * continues.
 */
export const otherVersion = (identified: Identified): Problem[] => {
  const found = versionsIn(identified)
  const { version, file = identified.cluster.name } = identified.intent
  if (!found || found.continues || version === 'any' || (version === 'newer' && !found.back)) {
    return []
  }

  const { from, to, back } = found
  return [
    problem('version-in-file-differs', {
      from,
      to,
      file,
      flags: back ? `--back --to ${to}` : `--to ${to}`,
    }),
  ]
}
