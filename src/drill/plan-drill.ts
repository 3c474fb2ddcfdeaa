import type { Cluster } from '../model/cluster.js'
import { ProblemError, problemError } from '../model/problem.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import { type HostsNow, nodesNotReady, nodesOutlastMs } from './faults/on-hosts.js'
import { chooseFaults, type Kernels, type Selection } from './faults/table.js'
import { zonesOf } from './faults/victims.js'
import { findingsFor } from './predict-observed.js'
import type { PlannedFault } from './record.js'
import type { Prediction } from './report/drill-report.js'

export interface DrillSelection extends Selection {
  /** How often each fault is drilled; controls once. Default 1. */
  repeat?: number
  /** Restricts faults of whole zones to this zone. */
  zone?: string
}

export interface DrillPlan {
  steps: { spec: FaultSpec; planned: PlannedFault }[]
  leftOut: { id: string; title: string; because: string }[]
  /**
   * On hosts: the faults that run only because they were named, each with what speaks against it.
   */
  risks: { id: string; because: string }[]
}

/** kubelet's default delays the restart of a container by up to five minutes. */
const backOffMs = 360_000
/**
 * A request that hangs counts as failed only after two seconds, and a balancer sends only some
 * requests to the victim.
 */
const beyondSeriousMs = 10_000

/**
 * Times for a cluster with default settings. An outage without an end is kept long enough to show
 * that it is serious.
 */
const withPatience = (spec: FaultSpec, { worstMs, seriousMs = 0 }: Prediction): FaultSpec => {
  if (spec.control === 'must-hold') return spec

  const holdMs =
    worstMs === null && !spec.control
      ? Math.max(spec.holdMs, seriousMs + beyondSeriousMs)
      : spec.holdMs

  return { ...spec, holdMs, expects: { ...spec.expects, redundancyMs: backOffMs } }
}

const explanationsOf = (spec: FaultSpec, cluster: Cluster): Pick<PlannedFault, 'findings'> => {
  const findings = findingsFor(spec, cluster).map(
    ({ faults: _, outageMs: __, ...finding }) => finding,
  )
  return findings.length > 0 ? { findings } : {}
}

/**
 * Lists the faults in their order: first the quiet control, then the table, with zone faults once
 * for each zone, and at the end the control that must fail. Repetitions run in rounds, so an
 * interrupted drill has covered all faults equally often. Throws unknown-fault or unknown-zone.
 */
export const planDrill = (
  cluster: Cluster,
  lab: boolean,
  selection: DrillSelection,
  predict: DrillEnvironment['predict'],
  kernels: Kernels = {},
  now: HostsNow = {},
): DrillPlan => {
  const { repeat = 1, zone } = selection
  const zones = zonesOf(cluster)
  if (zone !== undefined && !zones.includes(zone)) {
    throw problemError('unknown-zone', {
      cluster: cluster.name,
      zone,
      known: zones.join(', ') || 'none',
    })
  }

  const lasting = (spec: FaultSpec): string | undefined => {
    const { worstMs, formula } = predict(spec).headline
    if (worstMs === null) return `the outage would last until the revert (${formula})`

    // When an API server ends, kubelets connect to another one at once.
    const isReset =
      spec.predicted === 'api-server-killed' || spec.predicted === 'api-server-stopped'
    return !isReset && worstMs >= nodesOutlastMs(cluster)
      ? `the API can fail for so long that ${nodesNotReady}`
      : undefined
  }

  const { faults, leftOut, risks, problems } = chooseFaults(cluster, lab, selection, kernels, {
    ...now,
    lasting,
  })
  if (problems.length > 0) {
    throw new AggregateError(problems.map((problem) => new ProblemError(problem)))
  }

  const placesOf = ({ victim }: FaultSpec): Pick<PlannedFault, 'zone' | 'machine'>[] => {
    if (victim === 'zone') {
      return (zone === undefined ? zones : [zone]).map((one) => ({ zone: one }))
    }

    return victim === 'each machine in turn'
      ? cluster.machines.map(({ name }) => ({ machine: name }))
      : [{}]
  }

  const round = (of: readonly FaultSpec[], n: number) =>
    of.flatMap((spec) => placesOf(spec).map((where) => ({ spec, where, repeat: n })))

  const own = faults.filter((fault) => fault.control === undefined)
  const controls = (which: FaultSpec['control']): FaultSpec[] =>
    faults.filter((fault) => fault.control === which)

  const order = [
    ...round(controls('must-hold'), 1),
    ...Array.from({ length: Math.max(1, repeat) }, (_, i) => round(own, i + 1)).flat(),
    ...round(controls('must-fail'), 1),
  ]

  return {
    steps: order.map(({ spec, where, repeat: n }, i) => ({
      spec: cluster.observed ? withPatience(spec, predict(spec).headline) : spec,
      planned: {
        n: i + 1,
        id: spec.id,
        title: [spec.title, ...Object.values(where)].join(': '),
        category: spec.category,
        ...(spec.control ? { control: spec.control } : {}),
        role: where.zone === undefined ? (where.machine ?? spec.victim) : `zone ${where.zone}`,
        ...where,
        predicted: predict(spec).headline,
        ...explanationsOf(spec, cluster),
        repeat: n,
      },
    })),
    risks,
    leftOut: leftOut.map(({ fault: { id, title }, because }) => ({ id, title, because })),
  }
}
