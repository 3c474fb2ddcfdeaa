import { statSync } from 'node:fs'
import { join } from 'node:path'
import { discardError } from '../../base/trace.js'
import type { Cluster } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { createTarget, type Target, withCurrentAccess } from '../access/cluster-target.js'
import { readApplied, readIntended } from '../state/applied.js'
import { readObserved } from '../state/observed.js'
import type { StateDir } from '../state/state.js'

/**
 * Reads the cluster as it was last applied, so that a machine which is only in the file does not
 * count as lost. `desired` says how its machines are reached. Throws cluster-not-built if this
 * computer has no record of it.
 */
export const readRunningTarget = async (desired: Cluster, state: StateDir): Promise<Target> => {
  const applied = (await readApplied(state)) ?? (await readIntended(state))
  const cluster = applied
    ? withCurrentAccess(desired, applied.cluster)
    : (await readObserved(state))?.cluster
  if (!cluster) throw problemError('cluster-not-built', { cluster: desired.name })

  return createTarget(cluster, state.providerName)
}

const getModifiedMs = (path: string): number | undefined => {
  try {
    return statSync(path).mtimeMs
  } catch (error) {
    // The code that reads the file reports the error.
    discardError(error)
    return undefined
  }
}

/** Returns a string that changes when the cluster file, its records or its CAs are written. */
export const getModificationStamp = (
  file: string | undefined,
  { cluster, intended, observed, pki }: StateDir,
): string => {
  const statePaths = [cluster, intended, observed, join(pki, 'ca.crt'), join(pki, 'etcd', 'ca.crt')]
  const paths = file === undefined ? statePaths : [file, ...statePaths]
  return paths.map(getModifiedMs).join()
}
