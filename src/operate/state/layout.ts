import { join } from 'node:path'
import { labPaths } from '../../lab/paths.js'

/** Lab machines or existing hosts. The same file can be used for both, but they share no state. */
export type Place = 'lab' | 'hosts'

export interface StateDir {
  place: Place
  dir: string
  pki: string
  kubeconfig: string
  /** The last applied cluster, so that `down` and `status` work with its name. */
  cluster: string
  /** The file of a change that was begun and not completed. */
  intended: string
  /** A cluster that quorate did not build, with credentials for it. */
  observed: string
  /** Exists when an API server has answered once. From then on, users may depend on the cluster. */
  served: string
  /** The images of `quorate image load`. */
  images: string
  /** Exists if the cluster keeps the SSH defaults of the first release. */
  rootLogin: string
}

/**
 * The state of one cluster in a state directory. That of a lab is in the directory of the lab and
 * is removed with it.
 */
export const stateIn = (root: string, cluster: string, place: Place): StateDir => {
  const dir =
    place === 'lab' ? join(labPaths(root, cluster).dir, 'cluster') : join(root, 'clusters', cluster)
  return {
    place,
    dir,
    pki: join(dir, 'pki'),
    kubeconfig: join(dir, 'kubeconfig'),
    cluster: join(dir, 'cluster.json'),
    intended: join(dir, 'intended.json'),
    observed: join(dir, 'observed.json'),
    served: join(dir, 'served'),
    images: place === 'lab' ? labPaths(root, cluster).images : join(dir, 'images'),
    rootLogin: join(dir, 'root-login'),
  }
}

export const journalIn = (root: string, cluster: string, place: Place): string =>
  join(root, 'journal', `${place}-${cluster}.ndjson`)

export const drillsIn = (root: string, cluster: string, place: Place): string =>
  join(root, 'drills', `${place}-${cluster}`)
