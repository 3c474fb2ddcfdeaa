import { existsSync } from 'node:fs'
import type { FindRecordedSpecs } from '../../config/absent-fields.js'
import { builtInCluster } from '../../config/init.js'
import { type ClusterLoadResult, loadClusterFile } from '../../config/load.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { combineProblems } from '../../model/problem.js'
import { requireNotObserved } from '../state/observed.js'
import { findRecordedHost } from '../state/recorded-hosts.js'
import { findRecordedSpecs } from '../state/recorded-specs.js'
import { getStateDir, type ProviderName } from '../state/state.js'
import { resolveBuiltInCluster } from './built-in-cluster.js'

/** Throws cluster-only-observed if the argument names an observed cluster instead of a file. */
export const refuseObservedName = async (file: string): Promise<void> => {
  if (/^[a-z0-9-]+$/.test(file) && !existsSync(file)) {
    await requireNotObserved(getStateDir(file, 'hosts'))
  }
}

/** Emits the warnings, and throws all errors together, before anything is changed. */
const requireCluster = ({ cluster, problems }: ClusterLoadResult, emit: Emit): Cluster => {
  const errors = problems.filter((problem) => problem.severity === 'error')
  if (errors.length > 0 || !cluster) {
    throw combineProblems(errors)
  }

  for (const warning of problems) emit({ type: 'warned', problem: warning })
  return cluster
}

/**
 * Loads a cluster file, or the built-in cluster if there is none. `inBackup` stands in for the
 * records of a cluster that this computer does not know.
 */
export const loadClusterOrDefault = async (
  file: string | undefined,
  emit: Emit,
  onlyProvider?: ProviderName,
  inBackup?: Cluster,
): Promise<Cluster> => {
  if (file === undefined) return resolveBuiltInCluster()

  await refuseObservedName(file)

  const findSpecs: FindRecordedSpecs = (name) =>
    findRecordedSpecs(onlyProvider)(name) ?? (inBackup && { applied: inBackup, latest: inBackup })

  const loaded = await loadClusterFile(file, findRecordedHost(onlyProvider), findSpecs)
  return requireCluster(loaded, emit)
}

/** The name in a cluster file, or that of the built-in cluster. The records may be damaged. */
export const loadClusterName = async (file: string | undefined, emit: Emit): Promise<string> => {
  if (file === undefined) return builtInCluster().name

  await refuseObservedName(file)
  return requireCluster(await loadClusterFile(file, findRecordedHost()), emit).name
}
