import type { Cluster } from '../../model/cluster.js'
import type { Applied } from '../state/change-record.js'
import {
  chooseVersion,
  isContinued,
  isOlder,
  type VersionChange,
  versionBefore,
} from '../state/version-record.js'

interface ClusterWithRecords {
  cluster: Cluster
  applied: Applied | undefined
  intended: Applied | undefined
}

/**
 * Compares the Kubernetes version in the file with the previous one. Undefined if they are the
 * same. `back` marks a downgrade.
 */
export const versionsIn = ({
  cluster,
  applied,
  intended,
}: ClusterWithRecords): (VersionChange & { back: boolean }) | undefined => {
  const lastChange = (intended ?? applied)?.versionChange
  const to = cluster.kubernetesVersion
  const from = applied && versionBefore(applied.cluster.kubernetesVersion, lastChange, to)
  if (!from || from === to) return undefined

  const isDowngrade = isOlder(to, from)
  return { from, to, back: isDowngrade, continues: isContinued(lastChange, to, isDowngrade) }
}

/**
 * Returns the version change that applying the file would make, if any. Throws if the cluster
 * cannot change to that version.
 */
export const versionChangeIn = (records: ClusterWithRecords): VersionChange | undefined => {
  const { applied, intended } = records
  const request = versionsIn(records)
  if (!request || !applied) return undefined

  const lastChange = (intended ?? applied).versionChange
  return chooseVersion(applied.cluster.kubernetesVersion, lastChange, request)
}
