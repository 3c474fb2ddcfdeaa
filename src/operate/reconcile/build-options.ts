import type { AddonScope } from '../../features/addons/operate/scope.js'
import type { Cluster } from '../../model/cluster.js'
import type { Tree } from '../change/engine.js'
import type { Former } from './former-machines.js'

/** What no fact tells about a change. */
export interface BuildOptions {
  /** Machines that were removed from the file. They leave the cluster before all other changes. */
  former?: Former | undefined
  /** Machines whose etcd data is gone for good. */
  dataLost?: readonly string[]
  /** Machines that are gone for now: nothing waits for them, nor for claims that need them. */
  absent?: readonly string[]
  /** Phases of a restore, beside those of building, and their work. */
  restore?: Tree
  /** The cluster begins with other data, as if it had never served. */
  beginsAgain?: boolean
  /** The cluster of the last part, if this is an earlier part of a change. */
  goal?: Cluster | undefined
  /** Of the programs of Kubernetes, if their version is not pinned. The cluster accepts no others later. */
  kubernetesDigest?: string | undefined
  /** Default: `built-in`. */
  addons?: AddonScope | undefined
  /** Whether to measure the outage for clients. */
  measure?: boolean | undefined
  /** Called immediately before the first step. */
  onAccepted?: (() => Promise<void>) | undefined
}
