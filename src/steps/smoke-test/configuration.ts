// Wraps a step (`StepWork`) with the smoke test for new kubelet or containerd configuration. It
// records what works on the node (the baseline), runs the step, tests again, and rolls back if the
// node is worse. The entry point is `withConfigSmokeTest`.

import { isDeepStrictEqual } from 'node:util'
import { fallBackTo } from '../../base/trace.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { Difference, Loss } from '../../model/plan.js'
import type { StepContext } from '../context.js'
import type { PreviousFile } from '../edits/previous-files.js'
import { type PendingStatus, withPredictedLosses } from '../predicted-losses.js'
import { isPullFile } from '../pull-settings.js'
import type { StepWork } from '../step.js'
import { dropExpired, recordIfFailing, writeRecord } from './expiry.js'
import { clearSmokeTest, isNodeWorking, isSmokeTestPending, observeUntilTested } from './pending.js'
import { measurePulls } from './pulls.js'
import type { SmokeTestRecord } from './record.js'
import { findNodeRegressions, measureNodeBaseline } from './regressions.js'
import {
  hasPreviousContent,
  listFilesToSave,
  readFilesToSave,
  rollBackAndFail,
  rollBackRegistries,
} from './rollback.js'
import { predictUntestable, warnUntested } from './testability.js'

const readPendingRecord = async (
  ctx: StepContext,
  machine: string,
  path: string,
): Promise<SmokeTestRecord | undefined> => {
  if (!(await isSmokeTestPending(ctx, machine, path))) return undefined

  const text = await ctx.fleet.machine(machine).read(path)
  if (!text) return undefined

  const { previous, baseline } = JSON.parse(text) as SmokeTestRecord
  return { previous, baseline: await dropExpired(ctx, machine, path, baseline) }
}

const restartsUnit = (files: readonly PreviousFile[]): boolean => files.some(({ unit }) => unit)

const affectsPulls = (files: readonly PreviousFile[]): boolean =>
  files.some(({ path }) => isPullFile(path))

/** Adds `files` to a record, with the parts of the baseline that they are the first to affect. */
const extendRecord = async (
  ctx: StepContext,
  machine: string,
  { previous, baseline }: SmokeTestRecord,
  files: readonly PreviousFile[],
  options: { withPod: boolean },
): Promise<SmokeTestRecord> => {
  const needsNodeTest = restartsUnit(files) && !restartsUnit(previous)
  const nodeBaseline = needsNodeTest ? await measureNodeBaseline(ctx, machine, options) : baseline

  const needsPullTest = affectsPulls(files) && !affectsPulls(previous)
  const pulled = needsPullTest ? await measurePulls(ctx, machine) : baseline.pulled

  const unsavedFiles = files.filter((file) => !previous.some(({ path }) => path === file.path))
  return { previous: [...previous, ...unsavedFiles], baseline: { ...nodeBaseline, pulled } }
}

/** Workers change in the order of the cluster file, so an earlier one may be tested for its like. */
const hasEarlierTwin = ({ cluster }: StepContext, machine: string): boolean => {
  const { roles, kubelet } = getMachineByName(cluster.machines, machine)
  if (roles.length > 1 || !roles.includes('worker')) return false

  const first = cluster.machines.find((other) =>
    isDeepStrictEqual([other.roles, other.kubelet], [roles, kubelet]),
  )
  return first?.name !== machine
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

/** Whether a node whose test pod is optional can run it. Warns otherwise. */
const canRunTestPod = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const [loss] = await predictUntestable(ctx, machine, { needsRoom: true }).catch(fallBackTo([]))
  if (loss) warnUntested(ctx, machine, 'new pods', String(loss.problem.data?.reason))
  return !loss
}

/**
 * Smoke-tests a node after `work` has changed its kubelet or containerd configuration. On a
 * regression, the previous files are restored, and configuration-taken-back or take-back-failed
 * stops the rollout.
 *
 * Every node runs the test pod, because a setting may depend on something that only some nodes
 * have. A node without room is exempt once the pod has passed on one with the same roles and
 * changes, except with `changesDns`. `path` is where a machine stores the record of its pending test.
 */
export const withConfigSmokeTest = (
  work: StepWork,
  path: string,
  { changesDns = false } = {},
): StepWork => {
  const verifiedChanges = new Set<string>()

  // Registry settings that restart nothing reach all nodes at once, also those without an image to
  // test them with. So one failure rolls all of them back.
  const registryChanges = new Map<string, PreviousFile[]>()
  let haveRegistriesFailed = false

  const predictLosses = async (
    ctx: StepContext,
    machine: string,
    { differences = [] }: PendingStatus,
  ): Promise<Loss[]> => {
    if (await isSmokeTestPending(ctx, machine, path)) return []
    if (!restartsUnit(await listFilesToSave(ctx, machine, differences))) return []

    const needsRoom = changesDns || !hasEarlierTwin(ctx, machine)
    return predictUntestable(ctx, machine, { needsRoom })
  }

  return {
    observe: withPredictedLosses(observeUntilTested(work, path), predictLosses),
    run: async (ctx, machine) => {
      const { state, differences = [] } = await work.observe(ctx, machine)
      const changedFiles = await listFilesToSave(ctx, machine, differences)
      const files = await readFilesToSave(ctx, machine, changedFiles)
      const pendingRecord = await readPendingRecord(ctx, machine, path)
      const needsTest = pendingRecord || (files.length > 0 && (await isNodeWorking(ctx, machine)))
      if (!needsTest) return work.run(ctx, machine)

      const changeKey = buildChangeKey(ctx, machine, differences, files)
      const isPodOptional = !changesDns && verifiedChanges.has(changeKey)
      const withPod = !isPodOptional || (await canRunTestPod(ctx, machine))
      const earlierRecord = pendingRecord ?? { previous: [], baseline: {} }
      const record = await extendRecord(ctx, machine, earlierRecord, files, { withPod })
      await writeRecord(ctx, machine, path, record)

      if (state !== 'done') {
        await work.run(ctx, machine).catch(async (error: unknown) => {
          // `work` itself rolls back a configuration with which a service does not start.
          if (await hasPreviousContent(ctx, machine, record.previous).catch(fallBackTo(false))) {
            await clearSmokeTest(ctx, machine, path)
          }
          throw error
        })
      }

      const failedRecord = { ...record, baseline: { ...record.baseline, hasFailed: true } }
      const regressions = await recordIfFailing(ctx, machine, path, failedRecord, () =>
        findNodeRegressions(ctx, machine, record.baseline),
      )
      if (!restartsUnit(record.previous)) {
        if (regressions.length > 0) haveRegistriesFailed = true
        else registryChanges.set(machine, record.previous)

        if (haveRegistriesFailed) await rollBackRegistries(ctx, registryChanges)
      }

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
