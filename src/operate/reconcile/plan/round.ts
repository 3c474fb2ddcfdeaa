import type { AddonScope } from '../../../features/addons/operate/scope.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { type Target, targetOf } from '../../access/place.js'
import type { Session } from '../../access/session.js'
import type { Contribution } from '../../change/contribution.js'
import type { Tree } from '../../change/engine.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import type { PreviousCluster } from '../machines/previous-machines.js'

/** What no fact tells about a change. */
export interface BuildOptions {
  /** Machines that were removed from the file. They leave the cluster before all other changes. */
  previous?: PreviousCluster | undefined
  /** Machines whose etcd data is gone for good. */
  dataLost?: readonly string[] | undefined
  /** Machines that are gone for now: nothing waits for them, nor for checks that need them. */
  absent?: readonly string[] | undefined
  /** Phases of a restore, beside those of building, and their work. */
  restore?: Tree | undefined
  /** The cluster begins with other data, as if it had never served. */
  beginsAgain?: boolean | undefined
  /** The cluster of the last round, if this one has another. */
  goal?: Cluster | undefined
  /** Default: `built-in`. */
  addons?: AddonScope | undefined
  /** Whether to measure the outage for clients. */
  measure?: boolean | undefined
  /** Called immediately before the first step that changes a machine. */
  onAccepted?: (() => Promise<void>) | undefined
}

/** Changes the keys in the directory `pki` on this computer. A plan does that to a copy. */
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
  /** Asked when the round before has ended. False ends the change there. */
  isDue?: () => Promise<boolean>
  preparations?: readonly Preparation[]
  keyEdits?: readonly KeyEdit[]
  /** For a round that follows the file with other keys: the machines that get them. */
  getsKeys?: readonly MachineSpec[]
  /** Records on this computer that the round has ended. */
  conclude?: KeyEdit
}

/** What a command applies, apart from its cluster. */
export interface Scope extends Omit<BuildOptions, 'previous' | 'goal'> {
  /**
   * For a command with another purpose that also applies the file: the cluster before its own edit.
   */
  inFile?: Cluster | undefined
  /** The command's own edit of the keys. It comes before the rounds, which depend on the keys. */
  edit?: KeyEdit
  /** Of the first round. */
  aim?: string
  /**
   * The cluster has lost its data or its quorum. So no backup is saved, no machine leaves, and
   * these steps come first.
   */
  repair?: readonly Preparation[]
  /** The command's own rounds, after all others. */
  further?: readonly Round[]
}

/** A round with another cluster than the command has its own connections. */
export const targetOfRound = (target: Target, { cluster }: Round): Target =>
  cluster === target.cluster ? target : targetOf(cluster, target.state.place)
