import type { Cluster } from '../../model/cluster.js'
import type { Applied } from '../state/change-record.js'
import {
  chooseVersion,
  isContinued,
  isOlder,
  type VersionChange,
  versionBefore,
} from '../state/version-record.js'

interface Recorded {
  cluster: Cluster
  applied: Applied | undefined
  intended: Applied | undefined
}

/** The version in the file and the one before it, if they differ. */
export const versionsIn = ({
  cluster,
  applied,
  intended,
}: Recorded): (VersionChange & { back: boolean }) | undefined => {
  const last = (intended ?? applied)?.versionChange
  const to = cluster.kubernetesVersion
  const from = applied && versionBefore(applied.cluster.kubernetesVersion, last, to)
  if (!from || from === to) return undefined

  const back = isOlder(to, from)
  return { from, to, back, continues: isContinued(last, to, back) }
}

/**
 * The change of the version that applying the file makes, if any. Throws the reason if the cluster
 * cannot change to this version.
 */
export const versionChangeIn = (recorded: Recorded): VersionChange | undefined => {
  const { applied, intended } = recorded
  const found = versionsIn(recorded)
  return (
    found &&
    applied &&
    chooseVersion(applied.cluster.kubernetesVersion, (intended ?? applied).versionChange, found)
  )
}
