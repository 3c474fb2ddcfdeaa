// Wraps a step (`StepWork`) with the smoke test for new kubelet or containerd configuration. It
// records what works on the node (the baseline), runs the step, tests again, and rolls back if the
// node is worse. The entry point is `withConfigSmokeTest`.

import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { kubeletKubeconfig } from '../../model/managed-file.js'
import type { Difference } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { readFileVersions } from '../edits/last-written.js'
import { isCredential } from '../edits/managed-files.js'
import type { PreviousFile } from '../edits/previous-files.js'
import { readUnitLog, rollBackUnitFiles } from '../notify-units.js'
import { stampPath } from '../stamp.js'
import { kubeletFiles, unfinishedRestartStamp } from '../static-pods/files.js'
import type { StepWork } from '../step.js'
import { clearSmokeTest, isNodeWorking, isSmokeTestPending, observeUntilTested } from './pending.js'
import type { SmokeTestRecord } from './record.js'
import { findNodeRegressions, measureNodeBaseline } from './regressions.js'

const nodeUnits = ['containerd.service', 'kubelet.service']

/**
 * Reads the containerd and kubelet configuration files that these differences replace. Skips empty
 * files, which are damaged and not worth restoring.
 */
const readFilesToReplace = async (
  ctx: StepContext,
  machine: string,
  differences: readonly Difference[],
): Promise<PreviousFile[]> => {
  const managedFiles = ((await ctx.desired(machine)) ?? [])
    .filter(
      (file) =>
        nodeUnits.includes(file.unit ?? '') &&
        !isCredential(file) &&
        file.path !== kubeletKubeconfig,
    )
    .map(({ content: _, ...file }) => file)

  const kubeadmFiles = kubeletFiles.map((path) => ({ path, mode: 0o600, unit: 'kubelet.service' }))
  const candidates = [...managedFiles, ...kubeadmFiles]
  const files = differences
    .filter(({ action }) => action === 'update')
    .map((difference) => candidates.find(({ path }) => path === difference.of))
    .filter((file) => file !== undefined)

  const filesWithContent = await Promise.all(
    files.map(async (file) => ({
      ...file,
      ...(await readFileVersions(ctx.fleet.machine(machine), file.path)),
    })),
  )

  return filesWithContent.filter(({ live }) => live?.replaceAll('\0', '').trim())
}

const hasPreviousContent = async (
  ctx: StepContext,
  machine: string,
  previous: readonly PreviousFile[],
): Promise<boolean> => {
  const contents = await Promise.all(
    previous.map(({ path }) => ctx.fleet.machine(machine).read(path)),
  )
  return previous.every(({ live }, i) => contents[i] === live)
}

const rollBackAndFail = async (
  ctx: StepContext,
  machine: string,
  path: string,
  { previous, baseline }: SmokeTestRecord,
  reason: string,
): Promise<never> => {
  const target = ctx.fleet.machine(machine)
  const units = nodeUnits.filter((unit) => previous.some((file) => file.unit === unit))
  const unit = units.at(-1) ?? ''

  const data = {
    unit,
    reason,
    log: await readUnitLog(target, unit),
    files: previous.map((file) => file.path).join(', '),
  }

  // Invalidate the stamp. Otherwise the restored kubeadm files would count as up to date.
  if (getMachineByName(ctx.cluster.machines, machine).roles.includes('control-plane')) {
    await target.write([
      { path: stampPath('control-plane'), content: unfinishedRestartStamp, mode: 0o600 },
    ])
  }

  const failures = await rollBackUnitFiles(
    target,
    previous,
    units.map((name) => [name, 'restart']),
  ).catch((error: unknown) => [describeError(error)])

  if (await hasPreviousContent(ctx, machine, previous)) await clearSmokeTest(ctx, machine, path)

  const remainingFailures =
    failures.length > 0 ? failures : await findNodeRegressions(ctx, machine, baseline)
  if (remainingFailures.length > 0) {
    throw problemError(
      'take-back-failed',
      { ...data, failures: remainingFailures.join('; ') },
      { machine },
    )
  }

  throw problemError('configuration-taken-back', data, { machine })
}

const readPendingRecord = async (
  ctx: StepContext,
  machine: string,
  path: string,
): Promise<SmokeTestRecord | undefined> => {
  if (!(await isSmokeTestPending(ctx, machine, path))) return undefined

  const text = await ctx.fleet.machine(machine).read(path)
  return text ? (JSON.parse(text) as SmokeTestRecord) : undefined
}

/** A key that is equal for machines with the same roles and the same changed lines in `files`. */
const buildChangeKey = (
  ctx: StepContext,
  machine: string,
  differences: readonly Difference[],
  files: readonly PreviousFile[],
): string => {
  const changedLines = differences
    .filter((difference) => files.some((file) => file.path === difference.of))
    .flatMap((difference) => difference.lines)
    .filter((line) => /^[+-]/.test(line))

  return JSON.stringify([getMachineByName(ctx.cluster.machines, machine).roles, changedLines])
}

/**
 * Smoke-tests a node after `work` has changed its kubelet or containerd configuration. On a
 * regression, the previous files are restored, and configuration-taken-back or take-back-failed
 * stops the rollout.
 *
 * The test pod is skipped once it has passed on a node with the same roles and changes. `path` is
 * where each machine stores the record of its pending test.
 */
export const withConfigSmokeTest = (work: StepWork, path: string): StepWork => {
  const verifiedChanges = new Set<string>()

  return {
    observe: observeUntilTested(work, path),
    run: async (ctx, machine) => {
      const target = ctx.fleet.machine(machine)
      const { state, differences = [] } = await work.observe(ctx, machine)
      const files = await readFilesToReplace(ctx, machine, differences)
      const pendingRecord = await readPendingRecord(ctx, machine, path)
      const needsTest = pendingRecord || (files.length > 0 && (await isNodeWorking(ctx, machine)))
      if (!needsTest) return work.run(ctx, machine)

      const changeKey = buildChangeKey(ctx, machine, differences, files)
      const withPod = !verifiedChanges.has(changeKey)
      const baseline =
        pendingRecord?.baseline ?? (await measureNodeBaseline(ctx, machine, { withPod }))

      const savedFiles = pendingRecord?.previous ?? []
      const unsavedFiles = files.filter(
        (file) => !savedFiles.some((other) => other.path === file.path),
      )
      const record: SmokeTestRecord = { previous: [...savedFiles, ...unsavedFiles], baseline }

      ctx.signal?.throwIfAborted()
      await target.write([{ path, content: JSON.stringify(record), mode: 0o600 }])

      if (state !== 'done') {
        await work.run(ctx, machine).catch(async (error: unknown) => {
          // `work` itself rolls back a configuration with which a service does not start.
          if (await hasPreviousContent(ctx, machine, record.previous).catch(fallBackTo(false))) {
            await clearSmokeTest(ctx, machine, path)
          }
          throw error
        })
      }

      const regressions = await findNodeRegressions(ctx, machine, record.baseline)
      if (regressions.length > 0) {
        await rollBackAndFail(ctx, machine, path, record, regressions.join('; '))
      }

      await clearSmokeTest(ctx, machine, path)
      if (record.baseline.unreached?.length === 0) verifiedChanges.add(changeKey)
    },
  }
}

/**
 * Wraps a change after which the previous files may no longer work. Discards a pending smoke test,
 * so that no later run rolls back to them.
 */
export const withoutSmokeTest = (work: StepWork, path: string): StepWork => ({
  observe: work.observe,
  run: async (ctx, machine) => {
    if (await isSmokeTestPending(ctx, machine, path)) await clearSmokeTest(ctx, machine, path)
    await work.run(ctx, machine)
  },
})
