// Before a control plane gets new static pod manifests, finds the manual edits and kubeadm patches
// that the other control planes (its peers) have, and that it would be missing.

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
import { inspectKubeadmOutputs, type KubeadmOutput } from './inspect.js'
import { listLostSettings } from './manifest.js'

/**
 * quorate's own patches. kubeadm also applies every other file in their directory whose name begins
 * with a component name.
 */
const quoratePatchName =
  /^(etcd|kube-apiserver|kube-controller-manager)(-files)?\+strategic\.yaml$|^kube-apiserver\+json\.yaml$/

const listUserPatches = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const { stdout } = await ctx.fleet
    .machine(machine)
    .exec(['ls', kubeadmPatchesDir], { allowFailure: true })

  return stdout
    .split('\n')
    .filter(
      (name) =>
        /\.(yaml|json)$/.test(name) &&
        !quoratePatchName.test(name) &&
        !name.includes(optionalPatchMark),
    )
}

/** Whether the desired version may be missing a setting that was edited by hand. */
const mayLoseSettings = ({ written, live = '', desired }: KubeadmOutput): boolean =>
  written === undefined || listLostSettings(written, live, desired).length > 0

const isPatchForManifest = (patchName: string, manifestPath: string): boolean => {
  const component = /([\w-]+)\.yaml$/.exec(manifestPath)?.[1]
  return component !== undefined && patchName.startsWith(component)
}

const findEditsOnPeer = async (
  ctx: StepContext,
  peer: string,
  paths: readonly string[],
  existingPatches: readonly string[],
): Promise<Edit[]> => {
  const facts = await ctx.facts(peer)
  if (!facts.reachable || !paths.some((path) => facts.files[path] !== undefined)) return []

  const outputs = looksUnedited(paths, facts) ? [] : await inspectKubeadmOutputs(ctx, peer, false)
  const manifestEdits: Edit[] = []
  for (const output of outputs) {
    if (!output.edit || !paths.includes(output.path)) continue
    if (mayLoseSettings(output)) manifestEdits.push(output.edit)
  }

  const peerPatches = await listUserPatches(ctx, peer)
  const missingPatches = peerPatches
    .filter((name) => !existingPatches.includes(name))
    .filter((name) => paths.some((path) => isPatchForManifest(name, path)))

  const patchEdits = await Promise.all(
    missingPatches.map(async (name) => {
      const path = `${kubeadmPatchesDir}/${name}`
      const content = await ctx.fleet.machine(peer).read(path)
      return { of: path, lines: diffLines('', content ?? '') }
    }),
  )

  return [...manifestEdits, ...patchEdits].map((edit) => ({
    ...edit,
    of: `${edit.of} on ${peer}`,
    kept: false,
  }))
}

/** An unreachable machine must not prevent a repair. Its own steps report it. */
const tolerateUnreachable = (error: unknown): Edit[] => {
  const isUnreachable =
    error instanceof ProblemError && error.problem.code === problemCodes['machine-unreachable']
  if (!isUnreachable) throw error

  discardError(error)
  return []
}

/**
 * The manual edits on the other control planes that these manifests would be missing when they are
 * created on this machine. For example, an API server without its peers' encryption flag cannot
 * read Secrets, and stores new ones as plain text.
 */
export const findPeerEdits = async (
  ctx: StepContext,
  machine: string,
  paths: readonly string[],
): Promise<Edit[]> => {
  if (paths.length === 0 || !(await ctx.inService())) return []

  const { reachable } = await ctx.facts(machine)
  const existingPatches = reachable ? await listUserPatches(ctx, machine) : []
  const peers = controlPlanes(ctx.cluster).filter(({ name }) => name !== machine)

  const editsByPeer = await Promise.all(
    peers.map(({ name }) =>
      findEditsOnPeer(ctx, name, paths, existingPatches).catch(tolerateUnreachable),
    ),
  )
  return editsByPeer.flat()
}
