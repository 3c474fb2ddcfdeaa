// The downtime predictions that each virtual IP manager (keepalived or Pacemaker) supplies. The
// "holder" is the load balancer that has the virtual IP.

import type { OutageSpan } from '../model/outage-span.js'
import type { Timing } from '../model/timing.js'

/**
 * The outage of new connections in a cluster with this number of balancers, if enough of them
 * remain.
 */
export type Outage = (timing: Timing, balancerCount: number) => OutageSpan

/**
 * Failures of the manager's own processes and packets. `vrrp-*` are keepalived's, `resources-*` are
 * Pacemaker's, and the rest are Corosync's. `vrrp-split` is a split brain with two holders;
 * `pair-cut` is packet loss between two balancers only.
 */
export type VipManagerFailure =
  | 'vrrp-killed'
  | 'vrrp-split'
  | 'vrrp-stopped'
  | 'membership-killed'
  | 'membership-cut'
  | 'pair-cut'
  | 'majority-lost'
  | 'resources-killed'
  | 'resources-frozen'
  | 'resources-stopped'

/** How long the virtual IP does not work after each kind of loss. */
export interface Outages {
  /** The holder stops responding: it has no power, is frozen, or its packets are lost. */
  holderLost: Outage
  /**
   * The holder receives no packets, but still sends. Absent if the manager does not notice that by
   * itself.
   */
  holderDeaf?: Outage
  /** The holder gives the address up for a planned stop. */
  handOver: Outage
  /** The proxy of the holder is stopped and stays so. */
  proxyStopped: Outage
  proxyFrozen: Outage
  /** A machine that is not a balancer announces the address. */
  claimed: Outage
  /** Failures of the manager itself. Covers those that its drill faults refer to. */
  own: Partial<Record<VipManagerFailure, Outage>>
  /** The rows for its own processes in the table of predicted outages. */
  rows: readonly { failure: string; kind: VipManagerFailure }[]
  /** The setting that decides how soon a lost holder is noticed, for reports. */
  detection: (timing: Timing) => { name: string; ms: number }
}
