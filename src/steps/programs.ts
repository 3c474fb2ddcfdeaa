import { supportedProcessors } from '../base/processor.js'
import { sha256 } from '../base/sha256.js'
import { digestsWithSameBuilds } from '../bundle/same-builds.js'
import { guestScript } from '../machine/guest-script.js'
import { pick } from '../machine/ssh-fleet.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { libexec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { problem, problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import { installingMark, missingPrograms } from './packaged-programs.js'
import { stampPath } from './stamp.js'
import type { StepWork } from './step.js'

/**
 * Directory for uploaded programs until they are installed. It is on the same file system as the
 * installed programs, so that they can be renamed.
 */
export const uploadDir = `${libexec}/next`
/** Last file of an upload. It becomes the stamp `bundle` when the programs are installed. */
export const uploadStamp = `${uploadDir}/bundle`

/**
 * The part of the bundle that a machine needs. `control-plane` = everything, `worker` = everything
 * except the images of the control plane, `etcd` = the programs of etcd, `none` = only Debian
 * packages. Each part includes those after it.
 */
export type BundlePart = 'control-plane' | 'worker' | 'etcd' | 'none'
export const parts: readonly BundlePart[] = ['control-plane', 'worker', 'etcd', 'none']

export const bundlePartOf = ({ roles }: MachineSpec): BundlePart => {
  if (roles.includes('control-plane')) return 'control-plane'
  if (roles.includes('worker')) return 'worker'
  return roles.includes('etcd') ? 'etcd' : 'none'
}

/** Whether the machine runs a kubelet. */
export const isNode = (part: BundlePart): boolean => part === 'control-plane' || part === 'worker'

/**
 * Content of the stamp. It includes the part, because a machine may need more files when its roles
 * change, or when it no longer `keeps` any.
 */
export const bundleStamp = (digest: string, part: BundlePart, keeps = false): string =>
  `${digest}${part === 'control-plane' ? '' : ` ${part}`}${keeps ? ' kept' : ''}\n`

/**
 * Whether a machine has this program from the previous owner of an adopted cluster, so that the
 * bundle's is not installed.
 */
export const keepsProgram = ({ keep }: MachineSpec, name: string): boolean =>
  keep !== undefined && [...nodePrograms, 'ctr'].includes(name)

/**
 * Content of the stamp after the update of a single component. The next `apply` installs what else
 * differs from the bundle, which the versions of the programs show.
 */
export const mixedStamp = 'programs of several bundles\n'

/**
 * The stamps with which a program on a machine is that of the cluster's bundle if it has the same
 * version.
 */
export const stampsWithSameBuilds = async (
  { kubernetesVersion }: Cluster,
  { keep }: MachineSpec,
): Promise<string[]> => {
  const digests = await digestsWithSameBuilds(kubernetesVersion)
  return [
    mixedStamp,
    ...digests.flatMap((digest) =>
      parts.map((part) => bundleStamp(digest, part, keep !== undefined)),
    ),
  ]
}

const hasSameBuilds = async (
  { cluster }: StepContext,
  machine: string,
  { files }: MachineFacts,
): Promise<boolean> => {
  const installed = files[stampPath('bundle')]
  if (installed === undefined) return false

  return (await stampsWithSameBuilds(cluster, pick(cluster.machines, machine))).some(
    (stamp) => installed === sha256(stamp),
  )
}

/** Whether the stamp on a machine covers everything that it needs from the bundle. */
const isEnough = (ctx: StepContext, machine: string, digest: string | undefined): boolean => {
  const spec = pick(ctx.cluster.machines, machine)
  const needed = parts.indexOf(bundlePartOf(spec))
  return parts
    .slice(0, needed + 1)
    .some((part) => digest === sha256(bundleStamp(ctx.bundleDigest, part, spec.keep !== undefined)))
}

const isInstalled = (ctx: StepContext, machine: string, { files }: MachineFacts): boolean =>
  isEnough(ctx, machine, files[stampPath('bundle')])

/** Uploads packages, programs and images to the machine. Does not affect running programs. */
export const uploadPrograms: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const missing = missingPrograms(ctx.cluster, pick(ctx.cluster.machines, machine), facts.files)
    if (missing.length > 0) {
      return { state: 'todo', reason: `${missing.join(' and ')} not installed` }
    }
    if (facts.files[installingMark] !== undefined) {
      return { state: 'todo', reason: 'an installation of Debian packages was interrupted' }
    }
    if (isInstalled(ctx, machine, facts) || isEnough(ctx, machine, facts.files[uploadStamp])) {
      return { state: 'done' }
    }

    const [has, needs] = [facts.processor, supportedProcessors.join(' or ')]
    if (has && !supportedProcessors.includes(has)) {
      return {
        state: 'blocked',
        problem: problem('processor-type-differs', { has, needs }, { machine }),
      }
    }

    return {
      state: 'todo',
      reason: facts.files[stampPath('bundle')]
        ? 'another bundle is installed'
        : 'nothing is installed yet',
    }
  },
  run: async (ctx, machine) => {
    if (!ctx.upload) throw problemError('programs-missing', {}, { machine })
    await ctx.upload(machine)
    ctx.forget(machine)
  },
}

/**
 * Names of the programs whose versions differ from the bundle. Empty for a session that installs
 * nothing.
 */
export const changedPrograms = (
  { bundleVersions }: StepContext,
  { versions }: Pick<MachineFacts, 'versions'>,
): string[] =>
  Object.entries(bundleVersions)
    .filter(([name, version]) => versions[name] !== undefined && versions[name] !== version)
    .map(([name]) => name)

const apiPrograms = ['kube-apiserver', 'kubelet']

/**
 * Programs that start containers. If a new version fails, no pod can start on its node, so it must
 * not fail on all nodes at once.
 */
const nodePrograms = [
  'kubelet',
  'containerd',
  'containerd-shim-runc-v2',
  'runc',
  'bridge',
  'ptp',
  'loopback',
  'host-local',
  'portmap',
]

/**
 * Names of the programs that a bundle replaces. If no version differs, they were built in another
 * way, and all are replaced.
 */
const replacedPrograms = (
  ctx: StepContext,
  facts: MachineFacts,
  isSameBuild: boolean,
): string[] => {
  const changed = changedPrograms(ctx, facts)
  return changed.length > 0 || isSameBuild
    ? changed
    : Object.keys(ctx.bundleVersions).filter((name) => facts.versions[name] !== undefined)
}

/**
 * The new versions on a machine. Programs of one project have the same version, so only the first
 * is named.
 */
const newVersions = (ctx: StepContext, machine: string, facts: MachineFacts): string => {
  const part = bundlePartOf(pick(ctx.cluster.machines, machine))
  const names = changedPrograms(ctx, facts).filter(
    (name) => isNode(part) || (part === 'etcd' && name === 'etcd'),
  )
  const change = (name: string): string =>
    `${facts.versions[name]} becomes ${ctx.bundleVersions[name]}`

  const first = names.filter(
    (name, i) => names.findIndex((other) => change(other) === change(name)) === i,
  )
  return first.map((name) => `${name} ${change(name)}`).join(', ')
}

/** Services that are interrupted when the programs of a machine are replaced and restarted. */
const interruptedOn = (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  replaced: readonly string[],
): Interrupted[] => {
  const { roles } = pick(ctx.cluster.machines, machine)
  const restarts = (unit: string, names: readonly string[]): boolean =>
    facts.units[unit] === 'active' && names.some((name) => replaced.includes(name))

  const isControlPlane = roles.includes('control-plane')
  const found: Interrupted[] = []
  if (restarts('etcd.service', ['etcd'])) found.push('etcd')

  // A new version of the kubelet restarts all static pods, including etcd.
  if (isControlPlane && restarts('kubelet.service', apiPrograms)) {
    found.push('api-server', ...(roles.includes('etcd') ? (['etcd'] as const) : []))
  }
  if (restarts('kubelet.service', nodePrograms)) found.push('kubelet')
  return [...new Set(found)]
}

/** Installs the uploaded programs. Later steps on the same machine restart the services. */
export const installPrograms: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    if (isInstalled(ctx, machine, facts)) return { state: 'done' }

    const isSameBuild = await hasSameBuilds(ctx, machine, facts)
    const reason =
      newVersions(ctx, machine, facts) ||
      (isSameBuild ? 'no program changes its version' : 'not installed yet')

    return {
      state: 'todo',
      reason,
      interrupts: interruptedOn(ctx, machine, facts, replacedPrograms(ctx, facts, isSameBuild)),
    }
  },
  run: async (ctx, machine) => {
    const script = guestScript('install/install-programs.sh', {
      from: uploadDir,
      stamp: stampPath('bundle'),
    })
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000 })
    ctx.forget(machine)
  },
}
