import { discardError } from '../../base/trace.js'
import { controlPlanes } from '../../model/cluster.js'
import type { Edit } from '../../model/plan.js'
import { ProblemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import { kubeadmPatchesDir } from '../../render/kubeadm.js'
import { optionalPatchMark } from '../../render/part-files.js'
import type { StepContext } from '../context.js'
import { diffLines } from '../edits/compare.js'
import { looksUnedited } from './files.js'
import { inspectOutputs } from './inspect.js'
import { lostSettings } from './manifest.js'

/**
 * quorate's own patches. kubeadm also applies every other file in their directory whose name begins
 * with that of a program.
 */
const ownPatch =
  /^(etcd|kube-apiserver|kube-controller-manager)(-files)?\+strategic\.yaml$|^kube-apiserver\+json\.yaml$/

const ownersPatches = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const { stdout } = await ctx.fleet
    .machine(machine)
    .exec(['ls', kubeadmPatchesDir], { allowFailure: true })

  return stdout
    .split('\n')
    .filter(
      (name) =>
        /\.(yaml|json)$/.test(name) && !ownPatch.test(name) && !name.includes(optionalPatchMark),
    )
}

const editsOn = async (
  ctx: StepContext,
  other: string,
  paths: readonly string[],
  has: readonly string[],
): Promise<Edit[]> => {
  const facts = await ctx.facts(other)
  if (!facts.reachable || !paths.some((path) => facts.files[path] !== undefined)) return []

  const outputs = looksUnedited(paths, facts) ? [] : await inspectOutputs(ctx, other, false)
  const edits = outputs.flatMap(({ path, edit, written, live = '', desired }) =>
    edit &&
    paths.includes(path) &&
    (written === undefined || lostSettings(written, live, desired).length > 0)
      ? [edit]
      : [],
  )

  const isLacking = (name: string): boolean =>
    !has.includes(name) &&
    paths.some((path) => name.startsWith(/([\w-]+)\.yaml$/.exec(path)?.[1] ?? '/'))

  const patches = (await ownersPatches(ctx, other)).filter(isLacking).map(async (name) => {
    const of = `${kubeadmPatchesDir}/${name}`
    return { of, lines: diffLines('', (await ctx.fleet.machine(other).read(of)) ?? '') }
  })

  return [...edits, ...(await Promise.all(patches))].map((edit) => ({
    ...edit,
    of: `${edit.of} on ${other}`,
    kept: false,
  }))
}

/**
 * What a person changed on the other control planes, and what these manifests would lack when they
 * are created on this machine. An API server without the others' flag for encryption cannot read
 * Secrets, and stores new ones as plain text.
 */
export const editsOfOthers = async (
  ctx: StepContext,
  machine: string,
  paths: readonly string[],
): Promise<Edit[]> => {
  if (paths.length === 0 || !(await ctx.inService())) return []

  const has = (await ctx.facts(machine)).reachable ? await ownersPatches(ctx, machine) : []
  const others = controlPlanes(ctx.cluster).filter(({ name }) => name !== machine)

  // A machine that does not respond must not prevent a repair. Its own steps report it.
  const unlessSilent = (error: unknown): Edit[] => {
    if (
      error instanceof ProblemError &&
      error.problem.code === problemCodes['machine-unreachable']
    ) {
      discardError(error)
      return []
    }

    throw error
  }

  return (
    await Promise.all(others.map(({ name }) => editsOn(ctx, name, paths, has).catch(unlessSilent)))
  ).flat()
}
