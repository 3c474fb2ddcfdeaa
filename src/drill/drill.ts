import { monotonicMs } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import type { CheckResult } from '../model/check.js'
import { getTopology } from '../model/cluster.js'
import { describe } from '../model/codes.js'
import type { Emit } from '../model/event.js'
import type { Problem } from '../model/problem.js'
import { drillFaults, repairedWithinMs } from './drill-faults.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import type { HostsNow } from './faults/on-hosts.js'
import { componentsOf } from './faults/what-is-lost.js'
import { requireHealthy, revertOpen } from './guard.js'
import { createRun } from './history/store.js'
import { type EvaluatedRun, evaluateRun } from './judge-run.js'
import { type DrillPlan, type DrillSelection, planDrill } from './plan-drill.js'
import { responseWithinMs } from './probes/application/applications.js'
import { reportSamples } from './probes/report-samples.js'
import { aboutOf, type DrillHead } from './record.js'
import { startRecording } from './recording.js'
import type { DrillReport } from './report/drill-report.js'
import { leftOutLines } from './report/left-out.js'

export interface DrillOptions {
  /** Directory of the records. */
  directory: string
  /** Version of quorate. */
  quorate: string
  select: DrillSelection
  seed: number
  /** The command that runs all faults of this cluster, for the report. */
  command?: string
  /** Start even if checks do not hold. */
  force?: boolean
  /** Time to measure before each fault; default 2,000. */
  baselineMs?: number
  /** Replaces the durations of the fault table, for tests. */
  pace?: Pick<FaultSpec, 'holdMs' | 'settleMs'>
  against?: { report: DrillReport; name: string }
  emit: Emit
  signal: AbortSignal
  /** Milliseconds since the epoch. */
  now?: () => number
}

export interface DrillResult extends EvaluatedRun {
  directory: string
  /** The reason, if the drill ended early. */
  problem?: Problem
}

/**
 * Time for checks to become true before a drill. Longer if faults of an earlier drill were
 * reverted.
 */
const healthyWithinMs = 15_000

const headOf = (
  environment: DrillEnvironment,
  plan: DrillPlan,
  now: HostsNow,
  { quorate, seed, command }: DrillOptions,
): DrillHead => {
  const { cluster, computer, timing } = environment
  const planned = plan.steps.map((step) => step.planned)
  const all = planDrill(
    cluster,
    computer.lab,
    {},
    environment.predict,
    environment.kernels,
    now,
  ).steps.map((step) => step.planned)

  const others = all.filter(
    ({ id, zone }) => !planned.some((one) => one.id === id && one.zone === zone),
  )

  return {
    v: 1,
    quorate,
    cluster: cluster.name,
    startedAt: new Date().toISOString(),
    state: 'open',
    seed,
    about: {
      ...aboutOf(cluster, getTopology(cluster)),
      ...(cluster.observed ? { observed: true } : {}),
    },
    timing,
    computer,
    planned,
    leftOut: plan.leftOut,
    untried: {
      faults: [...new Set(others.map(({ id }) => id))],
      command: command ?? `quorate drill ${cluster.name}`,
    },
    components: componentsOf(cluster),
  }
}

/**
 * Drills a cluster: injects one fault at a time, each in a healthy cluster, and records everything
 * in `directory`. Then calculates the verdicts from the records. If the signal aborts, the current
 * fault is reverted, and the finished part is evaluated. Throws drill-cluster-unhealthy,
 * unknown-fault or unknown-zone for an invalid selection, load-client-start-failed or
 * api-unreachable if measuring is impossible, record-not-written if the records cannot be written.
 */
export const runDrill = async (
  environment: DrillEnvironment,
  options: DrillOptions,
): Promise<DrillResult> => {
  const { directory, emit, signal } = options
  const { cluster } = environment
  const { lab } = environment.computer
  const announced = planDrill(cluster, lab, options.select, environment.predict)
  const startedMs = monotonicMs()
  const failing = await makeReady(environment, options)
  const accepted = new Set(failing.map(({ id }) => id))
  const now = { ...(await environment.hostsNow?.()), failing }

  const plan = planDrill(
    cluster,
    lab,
    options.select,
    environment.predict,
    environment.kernels,
    now,
  )

  emit({ type: 'steps.planned', steps: plan.steps.length })
  for (const text of leftOutLines(
    plan.leftOut.filter(({ id }) => !announced.leftOut.some((known) => known.id === id)),
  )) {
    emit({ type: 'note', level: 'warning', text: `left out: ${text}` })
  }

  const recording = await startRecording(environment, emit, signal)
  let head: DrillHead
  let problem: Problem | undefined
  const stopReports = reportSamples(recording.measurement, emit)

  try {
    const { load, applications } = recording.measurement
    const probed = await applications?.requireReady(
      'before the first fault',
      responseWithinMs,
      signal,
    )

    head = {
      ...headOf(environment, plan, now, options),
      load,
      ...(probed ? { applications: probed } : {}),
    }

    await createRun(directory, head)
    problem = await drillFaults(environment, recording, plan, { ...options, accepted })
  } finally {
    stopReports()
    await recording.measurement.stop()
  }

  const claims = signal.aborted ? undefined : await environment.check().catch(fallBackTo(undefined))
  const ended: DrillHead = {
    ...head,
    state: problem ? 'failed' : signal.aborted ? 'interrupted' : 'done',
    ...(problem ? { ended: describe(problem).message } : {}),
    tookMs: monotonicMs() - startedMs,
    ...(claims ? { claims } : {}),
  }

  await createRun(directory, ended)
  const against = options.against ? { against: options.against } : {}
  const evaluated = await evaluateRun(directory, { now: (options.now ?? Date.now)(), ...against })
  return { ...evaluated, directory, ...(problem ? { problem } : {}) }
}

/**
 * Reverts and reports faults that an earlier drill left open, then checks every check. Returns the
 * checks that do not hold and that `force` accepted.
 */
const makeReady = async (
  environment: DrillEnvironment,
  { emit, force = false, signal }: DrillOptions,
): Promise<CheckResult[]> => {
  const { found } = await revertOpen(environment, 'an earlier drill', emit)
  const { results } = await environment.waitForChecks(
    found > 0 ? repairedWithinMs : healthyWithinMs,
    signal,
  )
  const open = requireHealthy(results, environment.cluster.name, force)

  for (const one of open) {
    emit({
      type: 'note',
      level: 'warning',
      text: `drill started although this check fails: ${one.claim} (${one.evidence})`,
    })
  }

  return open
}
