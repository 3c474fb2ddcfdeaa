import type { Snapshot } from '../../model/snapshot.js'
import type { StateDir } from '../state/state.js'

export interface WatchOptions {
  /** Closes the watcher. */
  signal: AbortSignal
  /** Whether to compare the cluster with its file from time to time. Default: true. */
  drift?: boolean
}

export interface Watcher {
  /** The state directory of the cluster, with its journal and its reports. */
  state: StateDir
  /** Starts nothing and never throws. */
  current(): Snapshot
  /** Calls the function when something was seen: at once after a change, otherwise every few seconds. Returns the function that ends it. */
  listen(listener: (snapshot: Snapshot) => void): () => void
  close(): Promise<void>
}

/** Watches a cluster until it is closed. Throws if the file is wrong or this computer does not know the cluster, but not if it is down. */
export type WatchCluster = (file: string | undefined, options: WatchOptions) => Promise<Watcher>

export const watchCluster: WatchCluster = () => Promise.reject(new Error('the watcher is not written yet'))
