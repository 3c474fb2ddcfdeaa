// Saves the files that a node's new configuration replaces, and restores them after a failed test.

import { describeError } from '../../base/describe-error.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { type FileSpec, kubeletKubeconfig } from '../../model/managed-file.js'
import type { Difference } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import { registriesScriptPath } from '../../render/containerd.js'
import { proxyEnvironmentPath } from '../../render/proxy.js'
import type { StepContext } from '../context.js'
import { readFileVersions, toRecordFile } from '../edits/last-written.js'
import { isCredential } from '../edits/managed-files.js'
import type { PreviousFile } from '../edits/previous-files.js'
import { readUnitLog, rollBackUnitFiles } from '../notify-units.js'
import { isPullFile, removePullFiles } from '../pull-settings.js'
import { stampPath } from '../stamp.js'
import { kubeletFiles, unfinishedRestartStamp } from '../static-pods/files.js'
import { warnIfStarting } from './applications.js'
import { inconclusiveKeys } from './new-pods.js'
import { clearSmokeTest } from './pending.js'
import type { SmokeTestRecord } from './record.js'
import { findNodeRegressions } from './regressions.js'

const containerdUnit = 'containerd.service'
const nodeUnits = [containerdUnit, 'kubelet.service']

/** containerd reads the files of registries at each pull, so they belong to no unit. */
const toPullFile = (path: string): PreviousFile => {
  if (path === registriesScriptPath) return { path, mode: 0o755, unit: containerdUnit }
  if (path === proxyEnvironmentPath) return { path, mode: 0o600, unit: containerdUnit }
  return { path, mode: 0o600 }
}

/** The files of containerd and the kubelet that these differences change, without their content. */
export const listFilesToSave = async (
  ctx: StepContext,
  machine: string,
  differences: readonly Difference[],
): Promise<PreviousFile[]> => {
  const managedFiles = ((await ctx.desired(machine)) ?? [])
    .filter((file) => nodeUnits.includes(file.unit ?? ''))
    .filter((file) => !isCredential(file) && file.path !== kubeletKubeconfig)
    .map(({ content: _, ...file }) => file)

  const kubeadmFiles = kubeletFiles.map((path) => ({ path, mode: 0o600, unit: 'kubelet.service' }))
  const candidates = [...managedFiles, ...kubeadmFiles]

  return differences.flatMap(({ of: path, action }) => {
    if (isPullFile(path)) return toPullFile(path)
    if (action !== 'update') return []
    return candidates.find((file) => file.path === path) ?? []
  })
}

/** Skips empty files, which are damaged and not worth restoring. */
export const readFilesToSave = async (
  ctx: StepContext,
  machine: string,
  files: readonly PreviousFile[],
): Promise<PreviousFile[]> => {
  const filesWithContent = await Promise.all(
    files.map(async (file) => ({
      ...file,
      ...(await readFileVersions(ctx.fleet.machine(machine), file.path)),
    })),
  )

  return filesWithContent.filter(
    ({ path, live }) => isPullFile(path) || live?.replaceAll('\0', '').trim(),
  )
}

export const hasPreviousContent = async (
  ctx: StepContext,
  machine: string,
  previous: readonly PreviousFile[],
): Promise<boolean> => {
  const contents = await Promise.all(
    previous.map(({ path }) => ctx.fleet.machine(machine).read(path)),
  )
  return previous.every(({ live }, i) => contents[i] === live)
}

/** Unlike other files, one with passwords has no record, and must not get one. */
const restorePullFiles = async (
  ctx: StepContext,
  machine: string,
  files: readonly PreviousFile[],
): Promise<void> => {
  const restoredFiles: FileSpec[] = []
  const addedPaths: string[] = []

  for (const { live, written, ...file } of files) {
    if (live === undefined) addedPaths.push(file.path)
    else restoredFiles.push({ ...file, content: live })

    if (written !== undefined) restoredFiles.push(toRecordFile({ ...file, content: written }))
  }

  if (restoredFiles.length > 0) await ctx.fleet.machine(machine).write(restoredFiles)
  await removePullFiles(ctx, machine, addedPaths)
}

/** Restores the registry files of several machines, and empties the map. Failures are warnings. */
export const rollBackRegistries = async (
  ctx: StepContext,
  filesByMachine: Map<string, PreviousFile[]>,
): Promise<void> => {
  const entries = [...filesByMachine]
  filesByMachine.clear()

  const rollbacks = entries.map(async ([machine, files]) => {
    const text = await restorePullFiles(ctx, machine, files).then(
      () => 'its registry settings are rolled back, because another node fails with them',
      (error: unknown) => `its registry settings cannot be rolled back: ${describeError(error)}`,
    )
    ctx.invalidateCache(machine)
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  })
  await Promise.all(rollbacks)
}

/** Returns one line for each of the `units` that does not recover. */
const restoreFiles = async (
  ctx: StepContext,
  machine: string,
  previous: readonly PreviousFile[],
  units: readonly string[],
): Promise<string[]> => {
  const target = ctx.fleet.machine(machine)
  await restorePullFiles(
    ctx,
    machine,
    previous.filter(({ path }) => isPullFile(path)),
  )
  if (units.length === 0) return []

  // Invalidate the stamp. Otherwise the restored kubeadm files would count as up to date.
  if (getMachineByName(ctx.cluster.machines, machine).roles.includes('control-plane')) {
    await target.write([
      { path: stampPath('control-plane'), content: unfinishedRestartStamp, mode: 0o600 },
    ])
  }

  const unitFiles = previous.filter(({ path }) => !isPullFile(path))
  return rollBackUnitFiles(
    target,
    unitFiles,
    units.map((name) => [name, 'restart']),
  )
}

/** The log of a unit that runs does not explain why a test has failed. */
const readLogIfDown = async (ctx: StepContext, machine: string, unit: string): Promise<string> => {
  ctx.invalidateCache(machine)
  const { units } = await ctx.facts(machine)
  return units[unit] === 'active' ? '' : readUnitLog(ctx.fleet.machine(machine), unit)
}

/** Throws configuration-taken-back, or take-back-failed if the node is still worse than before. */
export const rollBackAndFail = async (
  ctx: StepContext,
  machine: string,
  recordPath: string,
  { previous, baseline }: SmokeTestRecord,
  reason: string,
): Promise<never> => {
  const units = nodeUnits.filter((unit) => previous.some((file) => file.unit === unit))
  const unit = units.at(-1) ?? containerdUnit
  const files = previous.map((file) => file.path).join(', ')
  const log = await readLogIfDown(ctx, machine, unit)

  const unitFailures = await restoreFiles(ctx, machine, previous, units).catch((error: unknown) => [
    describeError(error),
  ])
  if (await hasPreviousContent(ctx, machine, previous))
    await clearSmokeTest(ctx, machine, recordPath)

  // A test pod that cannot run does not show that the rollback has failed.
  const unreached = baseline.unreached && [...baseline.unreached, ...inconclusiveKeys]
  const failures =
    unitFailures.length > 0
      ? unitFailures
      : await findNodeRegressions(ctx, machine, { ...baseline, unreached }).catch(
          warnIfStarting(ctx),
        )

  const data = { unit, reason, log, files }
  if (failures.length === 0) throw problemError('configuration-taken-back', data, { machine })

  const lastLog = (await readLogIfDown(ctx, machine, unit)) || log
  throw problemError(
    'take-back-failed',
    { ...data, log: lastLog, failures: failures.join('; ') },
    { machine },
  )
}
