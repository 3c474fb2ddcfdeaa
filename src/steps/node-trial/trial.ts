import { describeError } from '../../base/reason.js'
import { fallBackTo } from '../../base/trace.js'
import { pick } from '../../machine/ssh-fleet.js'
import { kubeletKubeconfig } from '../../model/managed-file.js'
import type { Difference } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { readVersions } from '../edits/last-written.js'
import { isCredential } from '../edits/managed-files.js'
import type { PreviousFile } from '../edits/previous-files.js'
import { logOf, rollBack } from '../notify-units.js'
import { stampPath } from '../stamp.js'
import { kubeletFiles, unfinished } from '../static-pods/files.js'
import type { StepWork } from '../step.js'
import { baselineOf, harmSince } from './effects.js'
import { close, isOpen, untilEvaluated, works } from './open.js'
import type { OpenTrial } from './record.js'

const nodeUnits = ['containerd.service', 'kubelet.service']

/**
 * The configuration of containerd and the kubelet that these differences replace. An empty file is
 * damage, and nothing to go back to.
 */
const replacedFiles = async (
  ctx: StepContext,
  machine: string,
  differences: readonly Difference[],
): Promise<PreviousFile[]> => {
  const managed = ((await ctx.desired(machine)) ?? [])
    .filter(
      (file) =>
        nodeUnits.includes(file.unit ?? '') &&
        !isCredential(file) &&
        file.path !== kubeletKubeconfig,
    )
    .map(({ content: _, ...file }) => file)

  const ofKubeadm = kubeletFiles.map((path) => ({ path, mode: 0o600, unit: 'kubelet.service' }))
  const files = differences.flatMap(({ of, action }) =>
    action === 'update' ? ([...managed, ...ofKubeadm].find(({ path }) => path === of) ?? []) : [],
  )

  const read = await Promise.all(
    files.map(async (file) => ({
      ...file,
      ...(await readVersions(ctx.fleet.machine(machine), file.path)),
    })),
  )

  return read.filter(({ live }) => live?.replaceAll('\0', '').trim())
}

const isAsBefore = async (
  ctx: StepContext,
  machine: string,
  previous: readonly PreviousFile[],
): Promise<boolean> =>
  (
    await Promise.all(
      previous.map(
        async ({ path, live }) => (await ctx.fleet.machine(machine).read(path)) === live,
      ),
    )
  ).every(Boolean)

const giveUp = async (
  ctx: StepContext,
  machine: string,
  path: string,
  { previous, baseline }: OpenTrial,
  reason: string,
): Promise<never> => {
  const target = ctx.fleet.machine(machine)
  const units = nodeUnits.filter((unit) => previous.some((file) => file.unit === unit))
  const unit = units.at(-1) ?? ''

  const data = {
    unit,
    reason,
    log: await logOf(target, unit),
    files: previous.map((file) => file.path).join(', '),
  }

  // Otherwise the files that kubeadm wrote would count as those of the new configuration.
  if (pick(ctx.cluster.machines, machine).roles.includes('control-plane')) {
    await target.write([{ path: stampPath('control-plane'), content: unfinished, mode: 0o600 }])
  }

  const failures = await rollBack(
    target,
    previous,
    units.map((name) => [name, 'restart']),
  ).catch((error: unknown) => [describeError(error)])

  if (await isAsBefore(ctx, machine, previous)) await close(ctx, machine, path)

  const left = failures.length > 0 ? failures : await harmSince(ctx, machine, baseline)
  if (left.length > 0) {
    throw problemError('take-back-failed', { ...data, failures: left.join('; ') }, { machine })
  }

  throw problemError('configuration-taken-back', data, { machine })
}

/**
 * Evaluates a new configuration of the kubelet or containerd by its effect. If a node is worse off
 * after `work`, it gets its previous files back, and configuration-taken-back or take-back-failed
 * stops the change. A new pod is tried only until it has worked on one node with the same roles and
 * changes. `path` is that of the record on each machine.
 */
export const onTrial = (work: StepWork, path: string): StepWork => {
  const proven = new Set<string>()
  return {
    observe: untilEvaluated(work, path),
    run: async (ctx, machine) => {
      const target = ctx.fleet.machine(machine)
      const { state, differences = [] } = await work.observe(ctx, machine)
      const replaced = await replacedFiles(ctx, machine, differences)
      const record = (await isOpen(ctx, machine, path)) && (await target.read(path))
      const open = record ? (JSON.parse(record) as OpenTrial) : undefined
      if (!open && (replaced.length === 0 || !(await works(ctx, machine)))) {
        return work.run(ctx, machine)
      }

      const lines = differences
        .filter(({ of }) => replaced.some((file) => file.path === of))
        .flatMap((difference) => difference.lines)
      const change = JSON.stringify([
        pick(ctx.cluster.machines, machine).roles,
        lines.filter((line) => /^[+-]/.test(line)),
      ])
      const earlier = open?.previous ?? []

      const trial: OpenTrial = {
        previous: [
          ...earlier,
          ...replaced.filter((file) => !earlier.some((known) => known.path === file.path)),
        ],
        baseline:
          open?.baseline ?? (await baselineOf(ctx, machine, { withPod: !proven.has(change) })),
      }

      ctx.signal?.throwIfAborted()
      await target.write([{ path, content: JSON.stringify(trial), mode: 0o600 }])

      if (state !== 'done') {
        await work.run(ctx, machine).catch(async (error: unknown) => {
          // The work takes back a configuration with which a program does not start.
          if (await isAsBefore(ctx, machine, trial.previous).catch(fallBackTo(false))) {
            await close(ctx, machine, path)
          }
          throw error
        })
      }

      const harm = await harmSince(ctx, machine, trial.baseline)
      if (harm.length > 0) await giveUp(ctx, machine, path, trial, harm.join('; '))
      await close(ctx, machine, path)
      if (trial.baseline.unreached?.length === 0) proven.add(change)
    },
  }
}

/**
 * For a change after which the previous files may not work. It ends an open trial, so that no later
 * run goes back to them.
 */
export const withoutTrial = (work: StepWork, path: string): StepWork => ({
  observe: work.observe,
  run: async (ctx, machine) => {
    if (await isOpen(ctx, machine, path)) await close(ctx, machine, path)
    await work.run(ctx, machine)
  },
})
