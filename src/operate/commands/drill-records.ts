// The run directory of a drill: records a drill there, and evaluates it again.

import { mkdir, readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { fallBackTo } from '../../base/trace.js'
import { runDrill } from '../../drill/drill.js'
import type { DrillEnvironment } from '../../drill/environment.js'
import { type EvaluatedRun, evaluateRun } from '../../drill/evaluate-run.js'
import { parseProbes } from '../../drill/probes/application/probe.js'
import type { DrillReport } from '../../drill/report/drill-report.js'
import { parseReport } from '../../drill/report/json.js'
import { type ReportFiles, writeReports } from '../../drill/write-reports.js'
import { formatShellCommand } from '../../machine/process.js'
import { problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import type { ChangeOutcome } from '../change/command.js'
import type { Drilled, DrillRequest } from './drill-request.js'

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

/** Refuses a directory that already has a run, because both would be evaluated as one. */
const requireUnusedDirectory = async (directory: string): Promise<void> => {
  const existingRun = await readFile(join(directory, 'run.json'), 'utf8').catch(
    fallBackTo(undefined),
  )
  if (existingRun !== undefined) throw problemError('run-directory-in-use', { directory })
}

/** The command line that drills all faults. It has placeholders for the commands of the switch. */
const formatDrillCommand = (
  clusterArguments: readonly string[],
  { probes, powerSwitch }: DrillRequest,
): string => {
  const probeFlags = parseProbes(probes).flatMap(({ url }) => ['--probe', url])
  const powerFlags = powerSwitch ? ['--power-off', 'COMMAND', '--power-on', 'COMMAND'] : []

  return formatShellCommand(['quorate', 'drill', ...clusterArguments, ...probeFlags, ...powerFlags])
}

export interface PreparedRun {
  /** Throws run-directory-in-use. */
  requireUnused(): Promise<void>
  /** Runs the drill, and writes its reports. */
  record(environment: DrillEnvironment, signal: AbortSignal): Promise<Drilled>
}

/** Chooses the run directory, and reads the run to compare with. Writes nothing. */
export const prepareRun = async (
  request: DrillRequest,
  drillsDir: string,
  clusterArguments: readonly string[],
): Promise<PreparedRun> => {
  const { select, emit, compare, force = false, seed = Date.now() % 1_000_000 } = request
  const comparison =
    compare === undefined ? {} : { against: await readComparisonRun(compare, Date.now()) }

  const timestamp = new Date().toISOString().slice(0, 19).replace(/:/g, '-')
  const directory = resolve(request.out ?? join(drillsDir, timestamp))

  const record: PreparedRun['record'] = async (environment, signal) => {
    await requireUnusedDirectory(directory)
    await mkdir(directory, { recursive: true, mode: 0o700 })

    const command = formatDrillCommand(clusterArguments, request)
    const result = await runDrill(environment, {
      directory,
      quorate: packageVersion,
      select,
      confirmedLosses: request.confirmedLosses,
      command,
      seed,
      force,
      ...comparison,
      emit,
      signal,
    })

    return { ...result, files: await writeReports(directory, result.report) }
  }

  return { requireUnused: () => requireUnusedDirectory(directory), record }
}

export const getDrillOutcome = ({ complete, problem }: Drilled): ChangeOutcome => ({
  ok: complete && !problem,
  changed: 0,
})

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
