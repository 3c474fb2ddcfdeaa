import type { Cluster } from '../../model/cluster.js'

/**
 * A setting that protects data, and that a cluster gets unless its file says otherwise. Loading a
 * file does not fill it in, because a cluster that exists gets it only at a safe time
 * (operate/defaults/). Until then, the field is absent from its record too.
 */
export interface Protection {
  /** For messages, such as "encryption of Secrets". */
  title: string
  /** The line of the cluster file that switches it on at once. */
  line: string
  /** Whether the default applies to this cluster, and nothing has set the field yet. */
  isUndecided: (cluster: Cluster) => boolean
  /** Gives an absent field its recorded value, if that is on. */
  keep: (cluster: Cluster, recorded: Cluster) => Cluster
  /** Sets the field to its default. */
  switchOn: (cluster: Cluster) => Cluster
}
