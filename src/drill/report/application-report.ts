import type { ProbeResult } from './drill-report.js'

/** A pod that the Service of an application selects. */
export interface Replica {
  pod: string
  /** Absent = not scheduled. */
  machine?: string
  zone?: string
  ready: boolean
  /** As kubectl shows it: `Running`, `ImagePullBackOff`. */
  state: string
  hasReadinessProbe: boolean
  /** Name of a PersistentVolume that exists only on its machine. */
  localVolume?: string
}

/** What the objects of the cluster show about an application that `--probe` names. */
export interface ApplicationFacts {
  url: string
  /** `namespace/name` of the Service behind the address, if there is one. */
  service?: string
  /** The machine that has the address itself. */
  machine?: string
  /** Absent = not known, because there is no Service with a selector. */
  replicas?: Replica[]
}

export type CauseKind =
  | 'one-replica'
  | 'one-machine'
  | 'one-zone'
  | 'no-readiness-probe'
  | 'local-volume'
  | 'address-of-machine'
  | 'replica-lost'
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
  /** The longest outage that this fault may cause. */
  limitMs: number
  /**
   * Requests during the fault, and those that failed because of its revert. Of a Service, from the
   * machine with the longest outage.
   */
  measured: ProbeResult[]
  /** Empty if no request failed. */
  causes: Cause[]
}

/** One application during the whole drill. */
export interface ApplicationReport extends ApplicationFacts {
  verdict: ApplicationResult['verdict']
  says: string
  /** What its objects showed at the start, whether or not a fault met it. */
  weaknesses: Cause[]
}
