import { join } from 'node:path'
import { labPaths } from '../../lab/paths.js'

/** Lab machines or existing hosts. The same file can be used for both, but they share no state. */
export type ProviderName = 'lab' | 'hosts'

/** The paths of one cluster's local state. */
export interface StateDir {
  providerName: ProviderName
  dir: string
  pki: string
  kubeconfig: string
  /** The last applied cluster, so that `down` and `status` work with its name. */
  cluster: string
  /** The record of a change that was started and not completed. */
  intended: string
  /** A cluster that quorate did not build, with credentials for it. */
  observed: string
  /** Exists once an API server has responded. From then on, users may depend on the cluster. */
  served: string
  /** The images of `quorate image load`. */
  images: string
  /** Exists if the cluster keeps the SSH defaults of the first release. */
  rootLogin: string
  /** The keys of its backups. They are outside `dir`, so that they outlast the cluster. */
  backupKeys: string
}

/**
 * Lays out one cluster's state under `root`. A lab's state is inside the lab directory, and is
 * removed with it.
 */
export const buildStatePaths = (
  root: string,
  cluster: string,
  providerName: ProviderName,
): StateDir => {
  const dir =
    providerName === 'lab'
      ? join(labPaths(root, cluster).dir, 'cluster')
      : join(root, 'clusters', cluster)

  return {
    providerName,
    dir,
    pki: join(dir, 'pki'),
    kubeconfig: join(dir, 'kubeconfig'),
    cluster: join(dir, 'cluster.json'),
    intended: join(dir, 'intended.json'),
    observed: join(dir, 'observed.json'),
    served: join(dir, 'served'),
    images: providerName === 'lab' ? labPaths(root, cluster).images : join(dir, 'images'),
    rootLogin: join(dir, 'root-login'),
    backupKeys: join(root, 'backup-keys', `${providerName}-${cluster}.txt`),
  }
}

export const buildJournalPath = (
  root: string,
  cluster: string,
  providerName: ProviderName,
): string => join(root, 'journal', `${providerName}-${cluster}.ndjson`)

export const buildDrillsPath = (
  root: string,
  cluster: string,
  providerName: ProviderName,
): string => join(root, 'drills', `${providerName}-${cluster}`)
