// The types of the fault table (faults/table/). A victim is a machine that a fault is injected
// into, the holder is the balancer that has the virtual IP, and a probe is a kind of request that
// the drill sends continuously to measure outages.

import type { FailureKind } from '../../config/outage/predict.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { Condition } from '../../model/condition.js'
import type { ProbeClass } from '../probes/samples.js'
import type { Domain, FaultCategory } from '../report/drill-report.js'

/**
 * The role of the affected machines. Roles move between machines, so the machines are chosen right
 * before the fault.
 */
export type VictimRole =
  | 'nothing'
  | 'etcd leader'
  | 'etcd follower'
  | 'etcd leader and a follower'
  | 'as many etcd members as quorum cannot spare'
  | 'API server behind the endpoint'
  | 'another API server'
  | 'API server with an etcd of its own'
  | 'controller-manager leader'
  | 'scheduler leader'
  | 'control plane'
  | 'virtual IP holder'
  | 'virtual IP holder and another balancer'
  | 'every balancer'
  | 'every control plane'
  | 'machine without the role balancer'
  | 'worker'
  | 'every worker'
  | 'one machine with CoreDNS'
  | 'every machine with CoreDNS'
  | 'zone'
  | 'each machine in turn'
  | 'every machine'

/** The input from which a fault script's parameters are built. */
export interface FaultContext {
  cluster: Cluster
  /** The machine on which the script runs. */
  machine: MachineSpec
  /**
   * All affected machines, including this one, in the order of their selection. The first one has
   * the role.
   */
  victims: readonly MachineSpec[]
  /**
   * Unique among faults that are open at the same time. Part of the names of files, units and
   * tables on the machine.
   */
  id: string
}

export type ScriptParameters = Readonly<Record<string, string | number>>

/** How a fault is injected. Power losses and freezes act on a machine from outside. */
export type Mechanism =
  | { kind: 'nothing' }
  /** The drill's clients lose their route to the endpoint. Nothing changes on any machine. */
  | { kind: 'probe-path' }
  /**
   * guest/faults/SCRIPT.sh, run as root on each affected machine. Each of these actions can be
   * repeated at any time:
   * - `prepare` (optional): work that is not part of the fault itself, done before the baseline is
   *   measured
   * - `inject`: injects the fault
   * - `effect`: exits 0 and prints the proof when the fault is active; repeated until then
   * - `undo`: reverts the fault and the preparation, even partial ones. Does nothing if there is no
   *   fault. A timer runs it, too
   * - `undone`: exits 0 and prints the proof when the fault is gone; repeated until then
   */
  | { kind: 'script'; script: string; parameters: (context: FaultContext) => ScriptParameters }
  /** No power until the fault is reverted: no FIN, no RST, no further writes. */
  | { kind: 'power' }
  /**
   * All affected machines lose power and boot again in random order, which is part of the fault.
   */
  | { kind: 'power-cycle' }
  /** All processes of the machine stop; its kernel still responds on the network. */
  | { kind: 'freeze' }
  /** A clean reboot, started on the machine. */
  | { kind: 'reboot' }

/** Name of a prediction in predict.ts. */
export type PredictionKey =
  | FailureKind
  | 'nothing'
  | 'servers-cut'
  | 'worker-lost'
  | 'cold-start'
  | 'pods-without-api'
  | 'dns-without-api'
  | 'overload'
  | 'probe-path-cut'
  | 'unbounded'

/** What the cluster is expected, or allowed, to do during a fault. */
export interface Expectations {
  /** The probe that the prediction applies to. Default `new connection`. */
  headline?: ProbeClass
  /** Predictions that limit the outages of other probes. */
  also?: Partial<Record<ProbeClass, PredictionKey>>
  /**
   * The fault itself creates two holders of the virtual IP, so they do not count as a failure of
   * the cluster.
   */
  causesTwoHolders?: true
  /**
   * If the victim is a balancer, it may be a second holder of the virtual IP for this long. By then
   * it must have detected that it is cut off.
   */
  splitLimitMs?: number
  /**
   * The samples of all balancers must show that the virtual IP never had two holders, however
   * briefly.
   */
  oneHolder?: true
  /**
   * No balancer may have the virtual IP, so the endpoint fails by design. It must return after the
   * revert.
   */
  noHolder?: true
  /**
   * No other balancer would do better, so the virtual IP must stay on its machine without a gap.
   */
  holderStays?: true
  /**
   * The holder is frozen while it has the virtual IP. The drill measures how long it keeps the
   * address after it is thawed.
   */
  thaws?: true
  /**
   * No API server runs during the fault, so API requests are expected to fail. `headline` names a
   * probe that does not need the API.
   */
  apiLost?: true
  /**
   * The fault slows the cluster down and removes nothing. Slow responses are expected. Lost writes,
   * a time in which no API server accepts connections, and a service that does not return after the
   * revert are failures.
   */
  slow?: true
  /**
   * The id of a check that must fail while the fault is active. This verifies that `quorate check`
   * detects the fault.
   */
  detectedByCheck?: string
  /** Time limit for all checks to pass again after the revert. Default 120,000. */
  redundancyMs?: number
}

/**
 * Defines one fault: the target, how it is injected and reverted (`mechanism`), the proofs of both,
 * and the permitted effect on users. The faults are in faults/table/.
 */
export interface FaultSpec {
  id: string
  title: string
  category: FaultCategory
  /**
   * Marks an experimental control, which tests the drill itself: it must detect an outage
   * (`must-fail`) or none (`must-hold`).
   */
  control?: 'must-fail' | 'must-hold'
  description: string
  victim: VictimRole
  mechanism: Mechanism
  /** Descriptions of the proofs that the fault is active and that it is gone. */
  activeWhen: string
  revertedWhen: string
  /** Failure domains that are completely lost while the fault is active. */
  lost: (victims: readonly MachineSpec[], cluster: Cluster) => Domain[]
  /** Selects the formula for the longest outage that the fault should cause. */
  predicted: PredictionKey
  expects: Expectations
  /** Maximum time from the injection to the proof that the fault is active. Default 20,000. */
  effectWithinMs?: number
  /** How long the fault stays active after its proof. */
  holdMs: number
  /** After the revert, new connections must succeed for this long without a failure. */
  settleMs: number
  /** Set if the fault applies to only one virtual IP manager: that manager's id. */
  manager?: string
  /** Set if the fault requires lab machines. */
  labOnly?: true
  /** The fault stands in for a power loss. Where there is a power switch, it runs only by name. */
  replacesPowerLoss?: true
  /**
   * Why users would notice the fault even in a healthy cluster, or why it may need manual repair.
   * On hosts, such a fault runs only on request. Undefined if it is harmless in this cluster.
   */
  riskOnHosts?: string | ((cluster: Cluster) => string | undefined)
  /** Commands that the fault needs on the machines and that may be missing on hosts. */
  tools?: readonly string[]
  /**
   * The minimum kernel version for injecting the fault into this cluster. Absent or undefined if
   * every supported kernel will do.
   */
  minKernel?: (cluster: Cluster) => string | undefined
  /** The fault is left out of the drill if the cluster does not meet this condition. */
  requires: Condition
  /** Further conditions, which every cluster that quorate manages meets. */
  alsoRequires?: readonly Condition[]
}
