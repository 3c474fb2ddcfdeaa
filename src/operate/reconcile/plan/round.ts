// The types that describe an `apply`. It runs in one or more rounds: several if machines join
// before others leave, or if keys rotate in phases.

import type { AddonScope } from '../../../features/addons/operate/scope.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { createTarget, type Target } from '../../access/cluster-target.js'
import type { Session } from '../../access/session.js'
import type { Contribution } from '../../change/contribution.js'
import type { StepTree } from '../../change/engine.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import type { PreviousCluster } from '../machines/previous-machines.js'

/** The inputs of a change that cannot be observed on the machines. */
export interface BuildOptions {
  /** Machines that were removed from the file. They leave the cluster before all other changes. */
  previous?: PreviousCluster | undefined
  /** Machines whose etcd data is permanently lost. */
  dataLost?: readonly string[] | undefined
  /** Machines that are temporarily down. Nothing waits for them, or for checks that need them. */
  absent?: readonly string[] | undefined
  /** The phases that a restore adds, and their work. */
  restore?: StepTree | undefined
  /** The cluster is bootstrapped again with the data of a backup, as if it were new. */
  replacesData?: boolean | undefined
  /** The final cluster, if this round applies an intermediate one. */
  goal?: Cluster | undefined
  /** Default: `built-in`. */
  addons?: AddonScope | undefined
  /** That of the cluster file. It tells copies of the manifests and charts apart. */
  directory?: string | undefined
  /** The plan has no work, and has found the name servers of the pods to be right. */
  hasRightNameServers?: boolean | undefined
  /** Whether to measure the outage for clients. */
  measure?: boolean | undefined
  /** Called immediately before the first step that changes a machine. */
  onAccepted?: (() => Promise<void>) | undefined
}

/** Changes the keys in the local directory `pki`. A plan applies the edit to a copy. */
export type KeyEdit = (pki: string, emit: Emit) => Promise<void>

/** Steps that must be done before a round edits or records anything, such as a backup. */
export type Preparation = (session: Session, bundles: Bundles) => Contribution

/**
 * One pass through the phases of apply-tree.ts. It ends with a complete cluster that serves users.
 */
export interface Round extends BuildOptions {
  cluster: Cluster
  /** What it does, for the plan and the progress. Empty if the change has only one round. */
  aim: string
  /** Called after the previous round. If it returns false, the change stops there. */
  isDue?: () => Promise<boolean>
  preparations?: readonly Preparation[]
  keyEdits?: readonly KeyEdit[]
  /** For a round that changes only keys, after the file is applied: the machines that get them. */
  keyRecipients?: readonly MachineSpec[]
  /** Records locally that the round is complete. */
  recordCompletion?: KeyEdit
}

/** What a command applies, apart from its cluster. */
export interface ApplyScope extends Omit<BuildOptions, 'previous' | 'goal'> {
  /** The cluster as the file had it, if the command applies the file with an edit of its own. */
  inFile?: Cluster | undefined
  /** The command's own edit of the keys. It comes before the rounds, which depend on the keys. */
  edit?: KeyEdit
  /** Whether a cluster that exists may get new defaults. Only for `up`, `apply` and their plan. */
  withDefaults?: boolean
  /** Describes the first round. */
  aim?: string
  /**
   * Set if the cluster has lost its data or its quorum. These steps run first, no backup is saved,
   * and no machine leaves.
   */
  repair?: readonly Preparation[]
  /** The command's own rounds, after all others. */
  extraRounds?: readonly Round[]
}

/** Returns the target for a round. An intermediate cluster gets its own connections. */
export const getRoundTarget = (target: Target, { cluster }: Round): Target =>
  cluster === target.cluster ? target : createTarget(cluster, target.state.providerName)
