import type { ProbeResult } from './drill-report.js'

/** A pod that the Service of an application selects. */
export interface Replica {
  pod: string
  /** Absent if the pod is not scheduled. */
  machine?: string
  zone?: string
  ready: boolean
  /** As kubectl shows it: `Running`, `ImagePullBackOff`. */
  state: string
  hasReadinessProbe: boolean
  /** Name of a PersistentVolume that exists only on its machine. */
  localVolume?: string
  /** Why the cluster's fast failover would leave this pod in its Services. */
  failoverExemption?: string
}

/** What the Kubernetes objects show about an application given with `--probe`. */
export interface ApplicationFacts {
  url: string
  /** `namespace/name` of the Service behind the address, if there is one. */
  service?: string
  /** Set if the URL points directly at a machine's own address. */
  machine?: string
  /** Absent if the replicas are unknown because there is no Service with a selector. */
  replicas?: Replica[]
  /** The cluster does not have `spec.fastFailover`, which would cover this application. */
  lacksFastFailover?: true
}

export type CauseKind =
  | 'one-replica'
  | 'one-machine'
  | 'one-zone'
  | 'no-readiness-probe'
  | 'local-volume'
  | 'address-of-machine'
  | 'replica-lost'
  | 'no-fast-failover'
  | 'exempt-from-fast-failover'
  | 'unknown'

export interface Cause {
  kind: CauseKind
  says: string
}

/** One application during one fault. */
export interface ApplicationResult {
  url: string
  verdict: 'pass' | 'fail' | 'not-evaluated'
  /** The observation: "no request failed". */
  says: string
  /** Set if the fault took away a machine with a ready replica, or with the probed address. */
  hit?: true
  /** The longest outage that this fault may cause. */
  limitMs: number
  /**
   * The requests during the fault, followed by those that failed because of the revert. For a
   * Service, the figures come from the machine that saw the longest outage.
   */
  measured: ProbeResult[]
  /** Empty if no request failed. */
  causes: Cause[]
}

/** Why no fault is known to have hit an application, and the command that would. */
export interface MissingHit {
  because: string
  command: string
}

/** One application during the whole drill. */
export interface ApplicationReport extends ApplicationFacts {
  verdict: ApplicationResult['verdict']
  says: string
  /** Set if it is `not-evaluated` only for want of a hit. That leaves the exit status as it is. */
  notHit?: MissingHit
  /** Risks found in its objects at the start, whether or not a fault exposed them. */
  weaknesses: Cause[]
}
