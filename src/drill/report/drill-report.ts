import type { Role, Topology } from '../../model/cluster.js'
import type { Load } from '../../model/event.js'
import type { Timing } from '../../model/timing.js'
import type { PropertyVerdict } from '../history/types.js'
import type { ApplicationReport, ApplicationResult } from './application-report.js'
import type { Comparison } from './comparison.js'
import type { Explanation } from './explanation.js'
import type { Score } from './score.js'
import type { VirtualIpResult } from './virtual-ip.js'

/**
 * All results of a drill as plain JSON, the only input of every report format. Durations in
 * milliseconds.
 */
export interface DrillReport {
  v: 1
  /** Version of quorate that ran the drill. */
  quorate: string
  cluster: ClusterSummary
  timing: Timing
  computer: ComputerFacts
  /** Absent in records from older releases, which always sent the same load. */
  load?: Load
  /** RFC 3339. */
  startedAt: string
  tookMs: number
  /** Seed of all random choices (machines, jitter), to repeat the run. */
  seed?: number
  faults: FaultReport[]
  /** Present with `--probe`. */
  applications?: ApplicationReport[]
  untried?: Untried
  /** Present if the drill had only a kubeconfig. */
  notApplicable?: Untestable[]
  /** Why the drill stopped early, if it did. */
  ended?: string
  domains: DomainReport[]
  score: Score
  comparison?: Comparison
}

/**
 * Faults that apply to the cluster but were not selected, and the command that runs all of them.
 */
export interface Untried {
  faults: string[]
  command: string
}

/** Something that the drill could not reach. */
export interface Untestable {
  what: string
  because: string
}

export interface ClusterSummary {
  name: string
  kubernetesVersion: string
  /** host:port where clients reach the API. */
  endpoint: string
  balancer: string
  topology: Topology
  /**
   * Set if quorate did not build the cluster. Its timing then comes from its configuration instead
   * of a profile.
   */
  observed?: true
  /**
   * Set if the drill had only a kubeconfig. `balancer`, `topology` and the report's `timing` then
   * hold defaults, not facts.
   */
  apiOnly?: true
  machines: { name: string; address: string; zone?: string; roles: Role[] }[]
}

/**
 * The computer on which the drill ran. Results from a shared two-core computer differ from those of
 * a data centre.
 */
export interface ComputerFacts {
  /** True for lab machines on this computer, false for hosts reached over SSH. */
  lab: boolean
  cpus: number
  cpuModel: string
  memoryBytes: number
  kernel: string
  os: string
  node: string
}

export type FaultCategory = 'process' | 'machine' | 'network' | 'storage' | 'overload' | 'control'

/** A machine, zone or component whose loss the cluster must survive. */
export interface Domain {
  kind: 'machine' | 'zone' | 'component'
  name: string
}

export interface FaultReport {
  /** Id in the fault table: `etcd-leader-kill`. Unique in the report together with the machine. */
  id: string
  title: string
  category: FaultCategory
  /**
   * Controls test the detection: `must-fail` must be detected, `must-hold` must have no failures.
   */
  control?: 'must-fail' | 'must-hold'
  victim: { role: string; machines: string[] }
  /**
   * Domains that were completely lost. Empty for faults that only disturb something, for example by
   * dropping packets.
   */
  domains: Domain[]
  predicted: Prediction
  /**
   * The intended effect on the API: all API servers are lost, the endpoint is unreachable, or the
   * servers are slow. This effect does not count as a violation.
   */
  apiExpected?: 'lost' | 'unreachable' | 'slow'
  measured: ProbeResult[]
  /** The limit of each client that ran. */
  limits: Record<string, ClientLimit>
  /**
   * The findings of `quorate doctor` that explain the outage. Absent without an outage, or without
   * such a finding.
   */
  explainedBy?: Explanation[]
  /** Present with `--probe`. `verdict` and `reasons` of the fault do not depend on them. */
  applications?: ApplicationResult[]
  times: FaultTimes
  /** Evidence that the fault took effect, and that it was reverted. */
  effectProof: Proof
  undoProof: Proof
  safety: {
    verdict: 'valid' | 'violated' | 'unknown'
    properties: PropertyVerdict[]
    acknowledgedWrites: number
  }
  virtualIp?: VirtualIpResult
  redundancy: Redundancy
  verdict: 'pass' | 'fail' | 'not-evaluated'
  reasons: Reason[]
  timeline: Timeline
  /** One entry for each repetition, including this one. Empty if the fault ran once. */
  repeats: Repeat[]
}

/** The expected outage, calculated from the timing profile before the drill. */
export interface Prediction {
  /** Class of clients that the prediction applies to. */
  probe: string
  /** Null if there is no limit. */
  worstMs: number | null
  /** The settings are unknown, so nothing is predicted, and only `seriousMs` applies. */
  unknown?: true
  /** The formula with its values. */
  formula: string
  /**
   * Short outages repeat until the revert, so `worstMs` limits the longest run of failures, not the
   * time from the first to the last.
   */
  repeats?: true
  /**
   * How many separate outages the fault can cause, at unpredictable times. `worstMs` limits each of
   * them. Defaults to 1.
   */
  outages?: number
  /** An outage of this length fails even if it was predicted. */
  seriousMs?: number
}

/** The longest outage that one client may have during one fault. */
export interface ClientLimit {
  /** Null if there is no limit. The client must still recover after the revert. */
  ms: number | null
  /** What the limit consists of, or why there is none. */
  because: string
}

/** Results of one class of clients. Classes are never merged, because each fails differently. */
export interface ProbeResult {
  /** `new connection`, `kept connection`, `HTTP/2 with ping`, `watch`, `writes`, `DNS`, ... */
  probe: string
  /** Longest period of failed requests. */
  longestMs: number
  /** From the first to the last failed request. */
  spanMs: number
  /** Number of separate outages. */
  count: number
  /**
   * Timeline time of the first success after the last failure. Absent if nothing failed, or if
   * nothing succeeded afterwards.
   */
  returnedMs?: number
  failed: number
  total: number
  /** Share of the requests within `spanMs` that failed, from 0 to 1. Absent without a failure. */
  failedShare?: number
  /** Samples that were ignored because the load client itself had stalled. */
  voided: number
  /** Failures by stage and cause: {"connect timeout": 12}. */
  errors: Record<string, number>
  latency: { before: Percentiles; during: Percentiles; after: Percentiles }
  /** Uncertainty of the figures above: one interval plus the delay of the load client. */
  uncertaintyMs: number
  /** The fault's own prediction for this class, if it has one. */
  budgetMs?: number
}

/** Latency percentiles. They are null if there are no samples. */
export interface Percentiles {
  p50: number | null
  p95: number | null
  p99: number | null
}

/** When each phase of a fault happened, on the timeline's clock. Absent if it did not. */
export interface FaultTimes {
  plannedMs: number
  /** The timer that reverts the fault automatically was started. */
  armedMs?: number
  /** The fault took effect. */
  effectiveMs?: number
  /** The revert started. */
  healedMs?: number
  /** The health checks passed again. */
  redundancyBackMs?: number
}

export interface Proof {
  proven: boolean
  /** The observation: "pid 4121 gone, systemd restarted it as 4188 after 210 ms". */
  says: string
}

/** The cluster's recovery after the revert. */
export interface Redundancy {
  /** Whether the health checks passed again. */
  back: boolean
  /** Time from the revert until all checks pass. */
  tookMs?: number
  limitMs?: number
  /** The last results of the health checks. `claim` is the statement that a check verifies. */
  claims: { id: string; claim: string; verdict: 'True' | 'False' | 'Unknown'; evidence: string }[]
}

export const reasonKinds = [
  'fault-not-effective',
  'fault-not-undone',
  'not-run',
  'service-never-returned',
  'outage-over-budget',
  'outage-serious',
  'connections-rejected',
  'safety-violated',
  'safety-unknown',
  'virtual-ip-split',
  'virtual-ip-unknown',
  /** A balancer kept the virtual IP without a majority. */
  'virtual-ip-kept',
  /** The virtual IP moved or vanished although it had to stay. */
  'virtual-ip-left',
  /** The drill reached one API server directly, and lost another. */
  'endpoint-not-tested',
  'redundancy-not-back',
  /** A deliberate outage was not measured. */
  'control-missed',
  /** Requests failed without a fault. */
  'control-disturbed',
  /** The health check that should detect the fault did not fail. */
  'claim-not-seen',
  'too-few-samples',
  'repeat-failed',
] as const

export type ReasonKind = (typeof reasonKinds)[number]

export interface Reason {
  kind: ReasonKind
  says: string
  /** The client that was not served, for `service-never-returned`. */
  client?: string
}

export interface DomainReport {
  domain: string
  kind: Domain['kind']
  verdict: 'proven' | 'disproved' | 'not proven'
  because: string[]
  /** Ids of the faults that the verdict is based on. */
  faults: string[]
}

/** All times are on one clock. The report shifts them so that `times.effectiveMs` is zero. */
export interface Timeline {
  fromMs: number
  toMs: number
  lanes: Lane[]
}

export type LaneGroup = 'application' | 'probe' | 'virtual-ip' | 'leader' | 'watch' | 'redundancy'

export interface Lane {
  group: LaneGroup
  /** `new connection`, `VIP on lb-1`, `etcd leader`. */
  name: string
  segments: Segment[]
  points: Point[]
}

/**
 * A period in a timeline lane. The kinds are:
 *
 * - `ok`, `failing`, `degraded`: the state of a probe.
 * - `owner`: the machine holds the virtual IP.
 * - `holder`: the machine in `label` is the leader or holds the lease.
 * - `open`: a watch is connected.
 * - `void`: the load client had stalled.
 * - `missing`: a redundant component is down.
 */
export interface Segment {
  fromMs: number
  toMs: number
  kind: 'ok' | 'failing' | 'degraded' | 'owner' | 'holder' | 'open' | 'void' | 'missing'
  label?: string
}

export interface Point {
  atMs: number
  kind: 'failed' | 'event'
  label?: string
}

export interface Repeat {
  victim: string
  /** Result of the class that the prediction applies to. */
  longestMs: number
  spanMs: number
  failed: number
  total: number
  verdict: FaultReport['verdict']
}
