import { isOlderVersion } from '../../base/version.js'
import type { Cluster } from '../../model/cluster.js'
import type { ChangeRecord } from '../state/change-record.js'
import {
  chooseVersion,
  getVersionBefore,
  resumesVersionChange,
  type VersionChange,
} from '../state/version-record.js'

interface ClusterWithRecords {
  cluster: Cluster
  /** The last completed change. */
  applied: ChangeRecord | undefined
  /** A later change that was started and not completed. */
  intended: ChangeRecord | undefined
}

/**
 * Compares the Kubernetes version in the file with the previous one. Undefined if they are the
 * same. `back` marks a downgrade, and `continues` an interrupted version change that is resumed.
 */
export const detectVersionChange = ({
  cluster,
  applied,
  intended,
}: ClusterWithRecords): (VersionChange & { back: boolean }) | undefined => {
  const lastChange = (intended ?? applied)?.versionChange
  const to = cluster.kubernetesVersion
  const from = applied && getVersionBefore(applied.cluster.kubernetesVersion, lastChange, to)
  if (!from || from === to) return undefined

  const isDowngrade = isOlderVersion(to, from)
  return {
    from,
    to,
    back: isDowngrade,
    continues: resumesVersionChange(lastChange, to, isDowngrade),
  }
}

/**
 * Returns the version change that applying the file would make, if any. Throws if the cluster
 * cannot change to that version.
 */
export const resolveVersionChange = (records: ClusterWithRecords): VersionChange | undefined => {
  const { applied, intended } = records
  const request = detectVersionChange(records)
  if (!request || !applied) return undefined

  const lastChange = (intended ?? applied).versionChange
  return chooseVersion(applied.cluster.kubernetesVersion, lastChange, request)
}
