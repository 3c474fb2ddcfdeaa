import type { Node } from '../client/kubernetes-node.js'

/** Why a node is drained. After a reboot or a kubelet upgrade, it accepts pods again. */
export type DrainKind = 'drain' | 'reboot' | 'upgrade' | 'remove'

/** Why a node is drained, and what the user allows. */
export interface DrainIntent {
  kind: DrainKind
  /** All nodes that are drained at the same time. Default: only this node. */
  leaving?: readonly string[]
  /** Nodes that the cluster will have, including those that join first. */
  staying?: readonly string[]
  /**
   * Pods without a controller would not start on another node. `refuse`, the default, counts them
   * as a loss. `leave` keeps them on the node, `delete` deletes them permanently.
   */
  standalone?: 'refuse' | 'leave' | 'delete' | undefined
  acceptLoss?: boolean | undefined
  /** For a plan: whether the command first changes this other node, which may repair its pods. */
  changesFirst?: (other: Node) => boolean
}

/** The reason that `cordon` records for each kind of drain. */
export const cordonReasons: Readonly<Record<DrainKind, string>> = {
  drain: 'drain',
  reboot: 'reboot',
  upgrade: 'upgrade',
  remove: 'removal',
}

/** Whether the same command makes the node schedulable again. */
export const returnsToService = (kind: DrainKind): boolean =>
  kind === 'reboot' || kind === 'upgrade'
