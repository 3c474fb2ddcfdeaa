// quorate's public library API. The functions mirror the CLI commands; `file` is the path of a
// cluster file.

import type { BackupKeys } from './backup/keys.js'
import { loadClusterFile } from './config/load.js'
import type { Diagnosis } from './doctor/diagnose.js'
import type { DrillSelection } from './drill/plan-drill.js'
import { type CheckResult, isEvaluated } from './model/check.js'
import type { Cluster } from './model/cluster.js'
import { formatProblemMessage } from './model/codes.js'
import type { Event } from './model/event.js'
import type { Plan } from './model/plan.js'
import { combineProblems, type Problem, useProblemMessages } from './model/problem.js'
import type { ApplyResult } from './operate/commands/apply.js'
import type { BackupMade } from './operate/commands/backup.js'
import { type DoctorRequest, doctor as runDoctor } from './operate/commands/doctor.js'
import type { Drilled, DrillRequest } from './operate/commands/drill-request.js'
import type { ImageRow } from './operate/commands/images.js'
import type { ImageChange } from './operate/commands/load-images.js'
import type { PrepareUpgradeResult } from './operate/commands/prepare-upgrade.js'
import type { UpgradeRequest, UpgradeResult } from './operate/commands/upgrade.js'
import * as operations from './operate/index.js'
import type { ApplyOptions, ChangeOptions } from './operate/options.js'
import { findRecordedHost } from './operate/state/recorded-hosts.js'
import { findRecordedSpecs } from './operate/state/recorded-specs.js'
import { startRun } from './run/journal.js'
import { reportWaits } from './run/report-waits.js'

export type { Diagnosis } from './doctor/diagnose.js'
export type { Finding } from './doctor/finding.js'
export type { ImpactAssessment } from './doctor/impact.js'
export type { CheckResult, Verdict } from './model/check.js'
export type { BalancerKind, Cluster, MachineSpec, Role, TimingName } from './model/cluster.js'
export type { Emit, Event, EventBody } from './model/event.js'
export type { Observed } from './model/observed.js'
export type { Plan, PlannedStep } from './model/plan.js'
export { type Problem, ProblemError } from './model/problem.js'
export type { ApplyResult } from './operate/commands/apply.js'
export type { ImageRow } from './operate/commands/images.js'
export type { ImageChange } from './operate/commands/load-images.js'
export type { BackupKeys, BackupMade, Drilled, DrillSelection, PrepareUpgradeResult, UpgradeResult }

useProblemMessages(formatProblemMessage)

export interface Options {
  /** Receives events during the work. */
  emit?: (event: Event) => void
  /** Aborting stops the work at the next safe point. */
  signal?: AbortSignal
}

const toRunOptions = ({ emit, signal = new AbortController().signal }: Options): ChangeOptions => ({
  ...startRun(emit),
  signal,
})

/** Calls an operation, and emits what it waits for. */
const call = <Request extends Pick<ChangeOptions, 'emit'>, Result>(
  operation: (file: string, request: Request) => Promise<Result>,
  file: string,
  request: NoInfer<Request>,
): Promise<Result> => reportWaits(request.emit, () => operation(file, request))

/** Options of the functions that change a cluster. */
export interface ChangingOptions extends Options, Partial<Pick<ApplyOptions, 'source' | 'probes'>> {
  /** Replace files and objects that were edited by hand. */
  overwrite?: boolean
  /** Continue even if an application loses its last replica, its volume or its address. */
  acceptLoss?: boolean
}

const toApplyOptions = ({
  source = 'auto',
  probes,
  overwrite = false,
  acceptLoss = false,
  ...options
}: ChangingOptions) => ({
  ...toRunOptions(options),
  source,
  probes,
  overwrite,
  acceptLoss,
})

/**
 * Loads a cluster file and fills in all defaults. Throws an AggregateError of ProblemErrors, each
 * with code and position, if the file has errors.
 */
export const load = async (file: string): Promise<{ cluster: Cluster; warnings: Problem[] }> => {
  const { cluster, problems } = await loadClusterFile(file, findRecordedHost(), findRecordedSpecs())
  const errors = problems.filter((problem) => problem.severity === 'error')
  if (!cluster || errors.length > 0) throw combineProblems(errors)

  return { cluster, warnings: problems }
}

/** Returns the pending steps without running them. Changes nothing. */
export const plan = async (file: string, options: Options = {}): Promise<Plan> =>
  (await call(operations.plan, file, toRunOptions(options))).plan

/**
 * Runs the pending steps: `up` on machines on this computer, `apply` on existing hosts. Both return
 * when every check passes. Throws an AggregateError with the ProblemErrors of all failed steps.
 */
export const up = (file: string, options: ChangingOptions = {}): Promise<ApplyResult> =>
  call(operations.up, file, toApplyOptions(options))

/** Like `up`, on existing hosts. */
export const apply = (file: string, options: ChangingOptions = {}): Promise<ApplyResult> =>
  call(operations.apply, file, toApplyOptions(options))

/**
 * Evaluates every applicable check about a running cluster once: verdict True, False or Unknown,
 * with evidence.
 */
export const check = (file: string, options: Options = {}): Promise<CheckResult[]> =>
  operations.check(file, toRunOptions(options)).then((results) => results.filter(isEvaluated))

/**
 * Finds the mistakes in files and directories with the configuration of any cluster. Changes
 * nothing. Findings do not throw; a path that does not exist throws a ProblemError.
 */
export const doctor = (
  paths: readonly string[],
  options: Omit<DoctorRequest, 'paths'> = {},
): Promise<Diagnosis> => runDoctor({ ...options, paths })

/** Removes the machines that `up` created, and everything that belongs to them. */
export const down = (
  fileOrName: string,
  options: Options = {},
): Promise<{ removed: string[]; ms: number }> =>
  call(operations.down, fileOrName, toRunOptions(options))

/**
 * Puts images on all nodes: archives, or names in a local Docker, in podman or in a registry.
 * Throws a ProblemError, and changes nothing, if a source cannot be read. A node that fails does
 * not stop the others; the result has its problem.
 */
export const loadImages = (
  file: string,
  sources: readonly string[],
  options: Options & { name?: string } = {},
): Promise<ImageChange> =>
  operations.loadImages(file, sources, { ...toRunOptions(options), name: options.name })

/** The loaded images, and the nodes that have them. */
export const listImages = (file: string, options: Options = {}): Promise<ImageRow[]> =>
  operations.listImages(file, toRunOptions(options))

/**
 * Deletes loaded images from all nodes. Without `force`, throws a ProblemError if a pod uses one of
 * them.
 */
export const removeImages = (
  file: string,
  names: readonly string[],
  options: Options & { force?: boolean } = {},
): Promise<ImageChange> =>
  operations.removeImages(file, names, { ...toRunOptions(options), force: options.force })

/**
 * Observes a running cluster once: its machines, etcd members, API servers and load balancers, and
 * the results of all checks.
 */
export const status = (file: string, options: Options = {}): ReturnType<typeof operations.status> =>
  operations.status(file, toRunOptions(options))

/**
 * Injects one fault after another and measures the outage. `select` chooses the faults; default:
 * all. On existing hosts, `confirm` must be the name of the cluster. A failed fault does not throw:
 * the report has the verdicts.
 */
export const drill = (
  file: string,
  options: Options &
    Partial<
      Pick<DrillRequest, 'select' | 'probes' | 'confirm' | 'out' | 'seed' | 'compare' | 'force'>
    > = {},
): Promise<Drilled> =>
  call(operations.drill, file, {
    select: { profile: 'full' },
    ...options,
    ...toRunOptions(options),
  })

/**
 * Saves the cluster in one encrypted file in `to`: a directory, USER@HOST:DIR or
 * s3://BUCKET/DIR. Default key: that of this computer.
 */
export const backup = (
  file: string,
  to: string,
  options: Options & Omit<BackupKeys, 'identityFile'> = {},
): Promise<BackupMade> =>
  call(operations.createBackup, file, { ...options, ...toRunOptions(options), to })

export interface RestoreOptions
  extends ChangingOptions,
    Omit<BackupKeys, 'recipients'>,
    Pick<ApplyOptions, 'gone'> {
  /** The name of the cluster. It confirms that every change since the backup is lost. */
  confirm: string
  /** Cluster file to use in place of that in the backup. */
  file?: string
}

/**
 * Creates the cluster with the data of a backup, on empty machines or in place of the running
 * cluster.
 */
export const restore = async (
  from: string,
  { confirm, file, ...options }: RestoreOptions,
): Promise<ApplyResult> => {
  const request = { ...options, ...toApplyOptions(options) }
  const openedBackup = await operations.openBackup(from, file, request)
  try {
    return await reportWaits(request.emit, () => operations.restore(openedBackup, confirm, request))
  } finally {
    await openedBackup.discard()
  }
}

/**
 * Changes the Kubernetes version in the file and in the cluster. Default: the newest possible
 * one; with `back`, the previous one.
 */
export const upgrade = (
  file: string,
  options: ChangingOptions & Pick<UpgradeRequest, 'to' | 'back'> = {},
): Promise<UpgradeResult> =>
  call(operations.upgrade, file, { ...options, ...toApplyOptions(options) })

/**
 * Uploads the binaries and images for `upgrade` with the same version. Changes neither the file nor
 * anything that the machines run.
 */
export const prepareUpgrade = (
  file: string,
  options: Options & Pick<ChangingOptions, 'source'> & Pick<UpgradeRequest, 'to' | 'back'> = {},
): Promise<PrepareUpgradeResult> =>
  call(operations.prepareUpgrade, file, { ...options, ...toApplyOptions(options) })
