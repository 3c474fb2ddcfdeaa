// The raw records that a drill stores: run.json, and timeline.json and samples.ndjson per fault.
// Verdicts are calculated from the records alone, so a drill can be evaluated again later.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { discardError } from '../base/trace.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import type { Load } from '../model/event.js'
import { problemError } from '../model/problem.js'
import type { Timing } from '../model/timing.js'
import { NdjsonWriter, readNdjson } from './history/ndjson.js'
import type { RunHead } from './history/store.js'
import { decodeSample, encodeSample, type SampleFields } from './probes/sample-fields.js'
import type { Interval, Series } from './probes/samples.js'
import type { ApplicationFacts } from './report/application-report.js'
import type {
  ClientLimit,
  ClusterSummary,
  ComputerFacts,
  Domain,
  FaultCategory,
  FaultReport,
  Prediction,
  Proof,
  Redundancy,
  Untestable,
  Untried,
} from './report/drill-report.js'
import type { Explanation } from './report/explanation.js'

/**
 * A planned fault. Comparing these with the records shows what an interrupted drill did not reach.
 */
export interface PlannedFault {
  /** Position in the drill, from 1. */
  n: number
  id: string
  title: string
  category: FaultCategory
  /** Set for a test of the drill itself, which must measure an outage, or none (`must-hold`). */
  control?: 'must-fail' | 'must-hold'
  /** Description of the role, with its zone if there is one. */
  role: string
  zone?: string
  /** Set if the fault is drilled once for each machine. */
  machine?: string
  predicted: Prediction
  /** The `quorate doctor` findings that would explain an outage. */
  findings?: Explanation[]
  /** Number of the repetition, from 1. */
  repeat: number
}

/** The content of a drill's run.json. `state` stays `open` if the drill is killed. */
export interface DrillHead extends RunHead {
  state: 'open' | 'done' | 'interrupted' | 'failed'
  /** The reason, if it did not end normally. */
  ended?: string
  tookMs?: number
  seed: number
  about: ClusterSummary
  timing: Timing
  computer: ComputerFacts
  load?: Load
  /** The probed applications at the start. */
  applications?: ApplicationFacts[]
  untried?: Untried
  notApplicable?: Untestable[]
  planned: PlannedFault[]
  /** Selected faults that cannot or must not run on this cluster. */
  leftOut: { id: string; title: string; because: string }[]
  /** Components whose loss is drilled separately from whole machines. */
  components: string[]
  /** The check results after the last fault. Absent if the checks were not run. */
  claims?: CheckResult[]
}

/**
 * Times on the monotonic clock of the computer that runs the drill. A time is absent if the drill
 * did not reach this point.
 */
export interface FaultTimestamps {
  plannedMs: number
  /** The timer that reverts the fault is active on the machine. */
  armedMs?: number
  /** The injection started. */
  brokenMs?: number
  /** The revert started. */
  healedMs?: number
  /** The fault was verified to be active. */
  effectiveMs?: number
  /** The fault was verified to be gone. */
  goneMs?: number
  /** The checks passed again. */
  redundancyBackMs?: number
  /** The measurement ended. */
  toMs?: number
}

/**
 * Content of timeline.json: everything about one fault except its history and its samples. Written
 * when the fault starts and when it ends.
 */
export interface FaultRecord {
  v: 1
  state: 'open' | 'done'
  /** Why it ended early: `interrupted`, or an error. */
  stopped?: string
  planned: PlannedFault
  /** RFC 3339. */
  at: string
  /** The machines that the fault was injected into. */
  victims: string[]
  /** The failure domains that it took down completely. */
  domains: Domain[]
  /** The fault's predictions for the secondary probes in milliseconds. Null means none. */
  budgets: Record<string, number | null>
  /** The limit of each client that was meant to run. */
  limits: Record<string, ClientLimit>
  /**
   * The probed applications just before this fault, and the longest outage that it may cause them.
   */
  applications?: { facts: ApplicationFacts[]; limitMs: number }
  moments: FaultTimestamps
  effectProof: Proof
  undoProof: Proof
  /** For the loss of nodes: whether Kubernetes marked them as not ready before the revert. */
  reactionProof?: Proof
  /** This fault intentionally creates two holders of the virtual IP. */
  splitExpected?: true
  /** Replaces the usual limit for the time with two holders. */
  splitLimitMs?: number
  /** The virtual IP must stay on its machine. */
  holderStays?: true
  /**
   * The virtual IP must never have two holders. `unseen`: when a machine may have had it unnoticed.
   */
  oneHolder?: { unseen: Interval[] }
  /** `owners` also covers the victim while it was frozen and just after it was thawed. */
  thawSeen?: true
  /**
   * What the fault itself does to the API: it takes all API servers away, or makes them slow or
   * unreachable.
   */
  apiExpected?: FaultReport['apiExpected']
  /** A check that must fail while the fault is active, and whether it did. */
  claimSeen?: { id: string; seen: boolean }
  /** The drill had no access to etcd, so the hashes of its members are not compared. */
  withoutEtcd?: true
  /** Why this loss of a control plane did not test the failover of the endpoint. */
  untestedEndpoint?: string
  redundancy: Redundancy
  /** Which machine held the virtual IP, and when. */
  owners: Interval[]
  /** Machines that may hold the virtual IP, were not victims, and reported nothing in the fault. */
  unwatched?: string[]
  /** The API servers and etcd members from which the written data could not be read at the end. */
  unread?: string[]
  /** Machines that may hold the virtual IP. Empty without a virtual IP. */
  mayHold: string[]
  leaders: { name: string; intervals: Interval[] }[]
  /** What was done to recover the cluster, and what could not be observed. */
  notes: string[]
}

interface SeriesLine extends Omit<Series, 'samples'> {
  rows: SampleFields[]
}

const getSamplesPath = (directory: string): string => join(directory, 'samples.ndjson')

/** Writes samples.ndjson, one line for each series. Throws record-not-written. */
export const writeSamples = async (directory: string, series: readonly Series[]): Promise<void> => {
  const writer = await NdjsonWriter.open(getSamplesPath(directory))
  for (const { samples, ...head } of series) {
    writer.write({ ...head, rows: samples.map(encodeSample) } satisfies SeriesLine)
  }
  await writer.close()
}

/** Reads samples.ndjson. Empty if it is missing. Throws no-recorded-run or record-damaged. */
export const readSamples = async (directory: string): Promise<Series[]> => {
  const { records } = await readNdjson<SeriesLine>(getSamplesPath(directory))
  return records.map(({ rows, ...head }) => ({ ...head, samples: rows.map(decodeSample) }))
}

/**
 * Reads timeline.json of one fault. Undefined if the drill ended before it was written. Throws
 * record-damaged.
 */
export const readFaultRecord = async (directory: string): Promise<FaultRecord | undefined> => {
  const file = join(directory, 'timeline.json')
  let text: string
  try {
    text = await readFile(file, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return discardError(error)

    const reason = describeError(error)
    throw problemError('no-recorded-run', { directory: file, reason }, { cause: error })
  }

  try {
    // Up to 0.3.0, clients had no limits of their own.
    return { limits: {}, ...JSON.parse(text) }
  } catch (error) {
    throw problemError(
      'record-damaged',
      { file, line: 1, reason: describeError(error) },
      { cause: error },
    )
  }
}

/** Description of the cluster for reports. */
export const buildClusterSummary = (
  cluster: Cluster,
  topology: ClusterSummary['topology'],
): ClusterSummary => ({
  name: cluster.name,
  kubernetesVersion: cluster.kubernetesVersion,
  endpoint: `${cluster.endpoint.address}:${cluster.endpoint.port}`,
  balancer: cluster.balancer,
  topology,
  machines: cluster.machines.map(({ name, address, zone, roles }) => ({
    name,
    address,
    roles,
    ...(zone === undefined ? {} : { zone }),
  })),
})

/** A report without measurements or a verdict, for a planned fault that did not run. */
export const buildEmptyFaultReport = (
  planned: PlannedFault,
  reason: string,
): Omit<FaultReport, 'verdict' | 'reasons'> => ({
  id: planned.id,
  title: planned.title,
  category: planned.category,
  ...(planned.control ? { control: planned.control } : {}),
  victim: { role: planned.role, machines: [] },
  domains: [],
  predicted: planned.predicted,
  measured: [],
  limits: {},
  times: { plannedMs: 0 },
  effectProof: { proven: false, says: reason },
  undoProof: { proven: false, says: reason },
  safety: { verdict: 'unknown', properties: [], acknowledgedWrites: 0 },
  redundancy: { back: false, claims: [] },
  timeline: { fromMs: 0, toMs: 0, lanes: [] },
  repeats: [],
})
