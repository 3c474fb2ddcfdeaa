// The commands for drills, which inject faults into a cluster and measure the effect on clients:
// run a drill, list its faults, revert leftover faults (`heal`), and evaluate a stored run again.

import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import { type DrillResult, requireReadyForDrill, runDrill } from '../../drill/drill.js'
import { type EvaluatedRun, evaluateRun } from '../../drill/evaluate-run.js'
import { buildDrillScope, type ClusterAccess, type DrillScope } from '../../drill/faults/scope.js'
import { type UndoneFault, undoOpenFaults } from '../../drill/faults/undo-open-faults.js'
import { requireConfirmation } from '../../drill/guard.js'
import { type DrillPlan, type DrillSelection, planDrill } from '../../drill/plan-drill.js'
import { predictFault } from '../../drill/predict.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import { removeOrphanedNamespaces } from '../../drill/probes/namespace.js'
import type { DrillReport } from '../../drill/report/drill-report.js'
import { parseReport } from '../../drill/report/json.js'
import { type ReportFiles, writeReports } from '../../drill/write-reports.js'
import { shellQuote } from '../../machine/process.js'
import type { Cluster } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findRunningTarget, withSession } from '../access/find-target.js'
import { openSession } from '../access/session.js'
import type { ChangeOutcome } from '../change/command.js'
import type { ChangeContext } from '../change/context.js'
import { DryRun } from '../change/dry-run.js'
import { planListedSteps } from '../change/listed-steps.js'
import {
  includeHostCluster,
  requireLocallyUnlocked,
  withHostsLock,
  withLocalLocks,
} from '../change/locks.js'
import { runChange } from '../change/path.js'
import { requireProbedApplications } from '../change/probed-applications.js'
import type { ChangeOptions, CommandOptions, ProbeOptions } from '../options.js'
import { getDrillsDir, getStateDir } from '../state/state.js'
import { discoverForDrill } from './drill-discovery.js'
import { buildDrillEnvironment } from './drill-environment.js'

export interface DrillRequest extends ChangeOptions, ProbeOptions {
  select: DrillSelection
  /** Run directory. Default: a new one in the cluster's drills directory. */
  out?: string
  /** Default: derived from the current time. */
  seed?: number
  /** The cluster name, as the user typed it to confirm. Required for hosts. */
  confirm?: string
  force?: boolean
  /** Run directory of an earlier drill. */
  compare?: string
}

export interface Drilled extends DrillResult {
  files: ReportFiles
}

/**
 * Reads the report of an earlier run, or rebuilds it from the records. Throws if the records are
 * missing, damaged or of an unsupported version.
 */
const readComparisonRun = async (
  directory: string,
  now: number,
): Promise<{ report: DrillReport; name: string }> => {
  const file = join(directory, 'report.json')
  const text = await readFile(file, 'utf8').catch(fallBackTo(undefined))
  const report =
    text === undefined ? (await evaluateRun(directory, { now })).report : parseReport(text, file)

  return { report, name: `run of ${report.startedAt.slice(0, 16).replace('T', ' ')}` }
}

const getNewRunDirectory = ({ cluster, state }: Target): string => {
  const timestamp = new Date().toISOString().slice(0, 19).replace(/:/g, '-')
  return join(getDrillsDir(cluster.name, state.providerName), timestamp)
}

/**
 * The command line that drills all faults of this cluster. A lab gets the prefix `lab/` if a
 * cluster on hosts has the same name.
 */
const formatDrillCommand = (
  { cluster: { name }, provider }: Target,
  { probes }: ProbeOptions,
): string => {
  const isAmbiguous = provider.isLocal && existsSync(getStateDir(name, 'hosts').dir)
  const clusterArgument = isAmbiguous ? `lab/${name}` : name
  const probeFlags = parseProbes(probes).flatMap(({ url }) => ['--probe', shellQuote(url)])

  return ['quorate', 'drill', clusterArgument, ...probeFlags].join(' ')
}

/**
 * Injects faults into a running cluster, one at a time, measures the effect on clients, evaluates
 * the records and writes reports. Throws drill-not-confirmed without a confirmation,
 * ambiguous-machine-name if two machines in its scope have the same name, probe-invalid,
 * probe-not-answering, drill-during-change, drill-cluster-unhealthy, cluster-locked during another
 * change, record-not-written if the run directory is not writable.
 */
export const drill = async (file: string | undefined, options: DrillRequest): Promise<Drilled> => {
  const { emit } = options
  const now = Date.now()
  const target = await findRunningTarget(file, emit)
  const { cluster, provider } = target
  const scope = getTargetScope(target)

  if (!options.dryRun || options.confirm !== undefined) {
    requireConfirmation(provider.isLocal, cluster.name, options.confirm)
  }

  const comparisonRun =
    options.compare === undefined ? undefined : await readComparisonRun(options.compare, now)
  const directory = resolve(options.out ?? getNewRunDirectory(target))
  provider.prioritiseMeasurement()

  const run = async ({ options: { signal } }: ChangeContext): Promise<Drilled> => {
    // The session has its own signal, because faults must be reverted even after an interrupt.
    const session = await openSession(target, {
      emit,
      signal: new AbortController().signal,
      bundleDigest: '',
      readOnly: true,
    })

    try {
      await requireUnusedDirectory(directory)
      await mkdir(directory, { recursive: true, mode: 0o700 })

      const environment = await buildDrillEnvironment(session, provider, scope, options.probes)
      const result = await runDrill(environment, {
        directory,
        quorate: packageVersion,
        select: options.select,
        command: formatDrillCommand(target, options),
        seed: options.seed ?? now % 1_000_000,
        ...(options.force ? { force: true } : {}),
        ...(comparisonRun ? { against: comparisonRun } : {}),
        emit,
        signal,
      })

      return { ...result, files: await writeReports(directory, result.report) }
    } finally {
      await session.close()
      await scope.fleet.close()
    }
  }

  const checkPreconditions = async (context: ChangeContext): Promise<void> => {
    try {
      await requireUnusedDirectory(directory)

      const session = await context.session()
      const environment = await buildDrillEnvironment(session, provider, scope, options.probes)
      await requireReadyForDrill(environment, options)
      await requireProbedApplications(context, options)
    } finally {
      await scope.fleet.close()
    }
  }

  const getOutcome = ({ complete, problem }: Drilled): ChangeOutcome => ({
    ok: complete && !problem,
    changed: 0,
  })

  const intent = { kind: 'drill', force: options.force === true } as const
  return runChange({ verb: 'drill', intent, checkPreconditions, run, getOutcome }, target, options)
}

const toFaultAccess = ({ cluster, fleet, provider }: Target): ClusterAccess => ({
  cluster,
  fleet,
  ...provider.faultAccess,
})

/** A cluster and, if its control plane is hosted, the nodes of the host cluster. */
const getTargetScope = (target: Target): DrillScope => {
  const host = target.cluster.hosted?.host
  return buildDrillScope(
    toFaultAccess(target),
    host && toFaultAccess(createTarget(host, target.state.providerName)),
  )
}

/** Refuses a directory that already has a run, because both would be evaluated as one. */
const requireUnusedDirectory = async (directory: string): Promise<void> => {
  const existingRun = await readFile(join(directory, 'run.json'), 'utf8').catch(
    fallBackTo(undefined),
  )
  if (existingRun !== undefined) throw problemError('run-directory-in-use', { directory })
}

/**
 * Lists the faults that a drill would inject. Rediscovers an observed cluster, and the next drill
 * uses that result, unless this is a dry run.
 */
export const planFaults = async (
  file: string | undefined,
  select: DrillSelection,
  {
    emit,
    signal = new AbortController().signal,
    dryRun,
  }: Pick<CommandOptions, 'emit'> & Partial<ChangeOptions>,
): Promise<{ cluster: Cluster; lab: boolean; plan: DrillPlan }> => {
  const { target, now: hostState } = await discoverForDrill(await findRunningTarget(file, emit), {
    emit,
    signal,
    dryRun,
  })
  const { cluster } = getTargetScope(target)
  const { isLocal } = target.provider

  return {
    cluster,
    lab: isLocal,
    plan: planDrill(cluster, isLocal, select, (spec) => predictFault(spec, cluster), {}, hostState),
  }
}

/**
 * Removes the namespaces of interrupted measurements. An API server may need some seconds to
 * respond after its fault was reverted. If none responds, the next measurement removes them.
 */
const removeNamespaces = async (
  { cluster, state }: Target,
  options: CommandOptions,
): Promise<void> => {
  const { signal, emit } = options
  const names = await withSession(
    createTarget(cluster, state.providerName),
    options,
    async ({ connections }) => {
      const client = await connections?.anyServer.ready(10_000, { signal })
      return client ? removeOrphanedNamespaces(client) : []
    },
  ).catch(fallBackTo<string[]>([]))

  for (const name of names) {
    emit({
      type: 'note',
      level: 'info',
      text: `removed the Kubernetes namespace ${name} of an interrupted command`,
    })
  }
}

/**
 * A killed drill leaves its lock file on the hosts. Acquiring and releasing the lock removes the
 * file, unless its holder is still running.
 */
const removeHostLock = async (target: Target, options: CommandOptions): Promise<void> => {
  try {
    await withHostsLock('heal', target, options, async () => undefined, { mustUndo: true })
  } catch (error) {
    const text = `the lock in /run/quorate stays on the hosts: ${describeError(error)}`
    options.emit({ type: 'note', level: 'warning', text })
  }
}

/**
 * Reverts all faults that drills left open on any machine, and removes the Kubernetes namespaces of
 * killed measurements. Throws cluster-locked while a drill from this computer is running.
 */
export const heal = async (
  file: string | undefined,
  options: ChangeOptions,
): Promise<{ cluster: Cluster; healed: UndoneFault[] }> => {
  const target = await findRunningTarget(file, options.emit)
  const step = {
    id: 'heal/faults',
    title: 'faults and namespaces that a drill has left are removed, if there are any',
  }

  const scope = getTargetScope(target)
  if (options.dryRun) {
    await requireLocallyUnlocked(includeHostCluster(target))
    throw new DryRun(planListedSteps(target.cluster.name, 'quorate heal', [step]))
  }

  const cleanUp = async (): Promise<UndoneFault[]> => {
    const revertedFaults = await undoOpenFaults(scope).finally(() => scope.fleet.close())
    await removeNamespaces(target, options)
    if (target.cluster.observed) await removeHostLock(target, options)
    return revertedFaults
  }

  const healed = await withLocalLocks(
    'heal',
    includeHostCluster(target),
    options,
    cleanUp,
    (faults) => ({
      ok: true,
      changed: faults.length,
    }),
  )

  return { cluster: target.cluster, healed }
}

/**
 * Evaluates a stored run again from its records, and optionally writes its reports again. Does not
 * access the cluster.
 */
export const evaluate = async (
  directory: string,
  { compare, write = false }: { compare?: string; write?: boolean } = {},
): Promise<EvaluatedRun & { directory: string; files?: ReportFiles }> => {
  const now = Date.now()
  const runDirectory = resolve(directory)
  const comparison = compare === undefined ? {} : { against: await readComparisonRun(compare, now) }
  const evaluation = await evaluateRun(runDirectory, { now, ...comparison })

  const result = { ...evaluation, directory: runDirectory }
  if (!write) return result

  return { ...result, files: await writeReports(runDirectory, evaluation.report) }
}
