import { reasonOf } from '../../base/reason.js'
import { pick } from '../../machine/ssh-fleet.js'
import { kubeletKubeconfig } from '../../model/managed-file.js'
import type { Difference } from '../../model/plan.js'
import { problemError } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { readVersions } from '../edits/last-written.js'
import { isCredential } from '../edits/managed-files.js'
import type { PreviousFile } from '../edits/previous-files.js'
import { logOf, takeBack } from '../notify-units.js'
import { stampPath } from '../stamp.js'
import { kubeletFiles, unfinished } from '../static-pods/files.js'
import type { StepWork } from '../step.js'
import { type Comparison, watchApplications, watchNewPods, watchStartup } from './effects.js'

const nodeUnits = ['containerd.service', 'kubelet.service']

/** The configuration of containerd and the kubelet that these differences replace. */
const replacedFiles = async (ctx: StepContext, machine: string, differences: readonly Difference[]): Promise<PreviousFile[]> => {
  const managed = ((await ctx.desired(machine)) ?? []).filter(
    (file) => nodeUnits.includes(file.unit ?? '') && !isCredential(file) && file.path !== kubeletKubeconfig,
  )
  const ofKubeadm = kubeletFiles.map((path) => ({ path, mode: 0o600, unit: 'kubelet.service' }))
  const files = differences.flatMap(({ of, action }) =>
    action === 'update' ? ([...managed, ...ofKubeadm].find(({ path }) => path === of) ?? []) : [],
  )
  return Promise.all(files.map(async (file) => ({ ...file, ...(await readVersions(ctx.fleet.machine(machine), file.path)) })))
}

/** A node that does not work has nothing to lose. One with new programs may need its new configuration. */
const canCompare = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const { units, outdated = [] } = await ctx.facts(machine)
  return units['kubelet.service'] === 'active' && outdated.length === 0 && (await ctx.api(5000)) !== undefined
}

const firstHarm = async (comparisons: readonly Comparison[]): Promise<string[]> => {
  for (const compare of comparisons) {
    const harm = await compare()
    if (harm.length > 0) return harm
  }
  return []
}

const giveUp = async (
  ctx: StepContext,
  machine: string,
  previous: readonly PreviousFile[],
  reason: string,
  compare: Comparison,
): Promise<never> => {
  const target = ctx.fleet.machine(machine)
  const units = nodeUnits.filter((unit) => previous.some((file) => file.unit === unit))
  const unit = units.at(-1) ?? ''
  const data = { unit, reason, log: await logOf(target, unit), files: previous.map(({ path }) => path).join(', ') }

  // Otherwise the files that kubeadm wrote would count as those of the new configuration.
  if (pick(ctx.cluster.machines, machine).roles.includes('control-plane'))
    await target.write([{ path: stampPath('control-plane'), content: unfinished }])
  const failures = await takeBack(
    target,
    previous,
    units.map((name) => [name, 'restart']),
  ).catch((error: unknown) => [reasonOf(error)])
  ctx.forget(machine)

  const left = failures.length > 0 ? failures : await compare()
  if (left.length > 0) throw problemError('take-back-failed', { ...data, failures: left.join('; ') }, { machine })
  throw problemError('configuration-taken-back', data, { machine })
}

/**
 * Judges a new configuration of the kubelet or containerd by its effect. If a node is worse off after `work`, it gets its previous files back, and
 * configuration-taken-back or take-back-failed stops the change. A new pod is tried only until one node with the same roles and changes has passed.
 */
export const onTrial = (work: StepWork): StepWork => {
  const observed = new Map<string, readonly Difference[]>()
  const passed = new Set<string>()
  return {
    observe: async (ctx, machine) => {
      const seen = await work.observe(ctx, machine)
      observed.set(machine, seen.differences ?? [])
      return seen
    },
    run: async (ctx, machine) => {
      const differences = observed.get(machine) ?? []
      const previous = await replacedFiles(ctx, machine, differences)
      if (previous.length === 0 || !(await canCompare(ctx, machine))) return work.run(ctx, machine)

      const lines = differences.filter(({ of }) => previous.some(({ path }) => path === of)).flatMap(({ lines }) => lines)
      const change = JSON.stringify([pick(ctx.cluster.machines, machine).roles, lines.filter((line) => /^[+-]/.test(line))])
      const watches = [watchStartup, ...(passed.has(change) ? [] : [watchNewPods]), ...(ctx.acceptLoss ? [] : [watchApplications])]
      const comparisons = await Promise.all(watches.map((watch) => watch(ctx, machine)))

      await work.run(ctx, machine)

      const harm = await firstHarm(comparisons)
      if (harm.length > 0) await giveUp(ctx, machine, previous, harm.join('; '), () => firstHarm(comparisons))
      passed.add(change)
    },
  }
}
