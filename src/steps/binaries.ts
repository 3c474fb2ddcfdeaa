// The steps that upload and install the bundle: the pinned binaries, images and packages of a
// cluster. A marker file on each machine, the `bundle` stamp, says which bundle is installed.

import { supportedArchitectures } from '../base/architecture.js'
import { sha256 } from '../base/sha256.js'
import { digestsWithSameBuilds } from '../bundle/same-builds.js'
import { guestScript } from '../machine/guest-script.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { libexec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { problem, problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import { installingMarkerPath, listMissingPackagedBinaries } from './packaged-binaries.js'
import { stampPath } from './stamp.js'
import type { StepWork } from './step.js'

/**
 * Holds uploaded binaries until they are installed. It is on the same file system as the installed
 * binaries, so that installing is a rename.
 */
export const uploadDir = `${libexec}/next`
/** The last file of an upload. It becomes the `bundle` stamp when the binaries are installed. */
export const uploadStamp = `${uploadDir}/bundle`

/**
 * The part of the bundle that a machine needs: everything (`control-plane`), everything except
 * kubeadm and the control plane images (`worker`), the same without the etcd binaries
 * (`worker-only`), the etcd binaries (`etcd`), or only Debian packages (`none`).
 */
export type BundlePart = (typeof bundleParts)[number]
export const bundleParts = ['control-plane', 'worker', 'worker-only', 'etcd', 'none'] as const

/** For each part, the parts that contain it. */
const containingParts: Readonly<Record<BundlePart, readonly BundlePart[]>> = {
  'control-plane': ['control-plane'],
  worker: ['control-plane', 'worker'],
  'worker-only': ['control-plane', 'worker', 'worker-only'],
  etcd: ['control-plane', 'worker', 'etcd'],
  none: bundleParts,
}

export const getBundlePart = ({ roles }: MachineSpec): BundlePart => {
  if (roles.includes('control-plane')) return 'control-plane'
  if (roles.includes('worker')) return roles.includes('etcd') ? 'worker' : 'worker-only'
  return roles.includes('etcd') ? 'etcd' : 'none'
}

/** Whether the machine runs a kubelet. */
export const isNodePart = (part: BundlePart): boolean =>
  containingParts['worker-only'].includes(part)

const etcdFiles = ['etcd', 'etcdctl', 'etcdutl', 'empty-etcd.db']

/**
 * Whether a part has the binary or other file with this name. Workers need kubectl to withdraw
 * their pods from Services at a shutdown.
 */
export const needsBinary = (part: BundlePart, name: string): boolean => {
  if (name === 'kubeadm') return part === 'control-plane'
  return etcdFiles.includes(name) ? containingParts.etcd.includes(part) : isNodePart(part)
}

/**
 * A worker can have kubeadm from an earlier role or release of quorate. When that is outdated, it
 * is removed, so that it does not shadow a packaged one with the cluster's version.
 */
export const listRemovedBinaries = (
  part: BundlePart,
  { kubeadm: installed }: Readonly<Record<string, string>>,
  { kubeadm: desired }: Readonly<Record<string, string>>,
): string[] => {
  const isUnused = isNodePart(part) && !needsBinary(part, 'kubeadm')
  return isUnused && installed && desired && installed !== desired ? ['kubeadm'] : []
}

/**
 * The content of the `bundle` stamp. It includes the part and `keepsBinaries`, because a machine
 * may need more files when either changes.
 */
export const formatBundleStamp = (
  digest: string,
  part: BundlePart,
  keepsBinaries = false,
): string => {
  const fields = [digest]
  if (part !== 'control-plane') fields.push(part)
  if (keepsBinaries) fields.push('kept')

  return `${fields.join(' ')}\n`
}

/**
 * Whether a machine of an adopted cluster keeps its own copy of this binary instead of the
 * bundle's.
 */
export const keepsBinary = ({ keep }: MachineSpec, name: string): boolean =>
  keep !== undefined && [...nodeBinaries, 'ctr'].includes(name)

/**
 * The content of the `bundle` stamp after a single component was updated. The next `apply` compares
 * binary versions, and installs whatever else differs from the bundle.
 */
export const mixedBundleStamp = 'programs of several bundles\n'

/**
 * The stamps under which an installed binary is the same build as the bundle's, provided that their
 * versions match.
 */
export const listSameBuildStamps = async (
  { kubernetesVersion, heldVersions, componentVersions }: Cluster,
  { keep }: MachineSpec,
): Promise<string[]> => {
  const digests = await digestsWithSameBuilds({
    kubernetesVersion,
    componentVersions: { ...heldVersions, ...componentVersions },
  })
  return [
    mixedBundleStamp,
    ...digests.flatMap((digest) =>
      bundleParts.map((part) => formatBundleStamp(digest, part, keep !== undefined)),
    ),
  ]
}

const hasSameBuilds = async (
  { cluster }: StepContext,
  machine: string,
  { files }: MachineFacts,
): Promise<boolean> => {
  const installedDigest = files[stampPath('bundle')]
  if (installedDigest === undefined) return false

  const stamps = await listSameBuildStamps(cluster, getMachineByName(cluster.machines, machine))
  return stamps.some((stamp) => installedDigest === sha256(stamp))
}

/** The stamps of a bundle that cover everything that the machine needs from it. */
export const listSufficientStamps = (bundleDigest: string, spec: MachineSpec): string[] =>
  containingParts[getBundlePart(spec)].map((part) =>
    formatBundleStamp(bundleDigest, part, spec.keep !== undefined),
  )

/** Whether the stamp on a machine covers everything that it needs from the bundle. */
const isStampSufficient = (
  ctx: StepContext,
  machine: string,
  digest: string | undefined,
): boolean => {
  const spec = getMachineByName(ctx.cluster.machines, machine)
  return listSufficientStamps(ctx.bundleDigest, spec).some((stamp) => digest === sha256(stamp))
}

const isInstalled = (ctx: StepContext, machine: string, { files }: MachineFacts): boolean =>
  isStampSufficient(ctx, machine, files[stampPath('bundle')])

/** Uploads packages, binaries and images to the machine. Does not affect running services. */
export const uploadBinaries: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const missing = listMissingPackagedBinaries(
      ctx.cluster,
      getMachineByName(ctx.cluster.machines, machine),
      facts.files,
    )
    if (missing.length > 0) {
      return { state: 'todo', reason: `${missing.join(' and ')} not installed` }
    }
    if (facts.files[installingMarkerPath] !== undefined) {
      return { state: 'todo', reason: 'an installation of Debian packages was interrupted' }
    }
    if (
      isInstalled(ctx, machine, facts) ||
      isStampSufficient(ctx, machine, facts.files[uploadStamp])
    ) {
      return { state: 'done' }
    }

    const architecture = facts.processor
    if (architecture && !supportedArchitectures.includes(architecture)) {
      const data = { has: architecture, needs: supportedArchitectures.join(' or ') }
      return { state: 'blocked', problem: problem('processor-type-differs', data, { machine }) }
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
    ctx.invalidateCache(machine)
  },
}

/**
 * Names of the binaries whose versions differ from the bundle. Empty for a session that installs
 * nothing.
 */
export const listChangedBinaries = (
  { bundleVersions }: StepContext,
  { versions }: Pick<MachineFacts, 'versions'>,
): string[] =>
  Object.entries(bundleVersions)
    .filter(([name, version]) => versions[name] !== undefined && versions[name] !== version)
    .map(([name]) => name)

const apiServerBinaries = ['kube-apiserver', 'kubelet']

/**
 * Binaries that start containers. If a new version fails, no pod can start on its node, so it must
 * not fail on all nodes at once.
 */
const nodeBinaries = [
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
 * The names of the binaries that a bundle replaces. A bundle with the same versions but different
 * builds replaces all of them.
 */
const listReplacedBinaries = (
  ctx: StepContext,
  facts: MachineFacts,
  isSameBuild: boolean,
): string[] => {
  const changedNames = listChangedBinaries(ctx, facts)
  if (changedNames.length > 0 || isSameBuild) return changedNames

  return Object.keys(ctx.bundleVersions).filter((name) => facts.versions[name] !== undefined)
}

/**
 * Describes the version changes on a machine. Binaries of one project have the same version, so
 * only the first is named.
 */
const describeNewVersions = (ctx: StepContext, machine: string, facts: MachineFacts): string => {
  const part = getBundlePart(getMachineByName(ctx.cluster.machines, machine))
  const removedNames = listRemovedBinaries(part, facts.versions, ctx.bundleVersions)
  const names = listChangedBinaries(ctx, facts)
    .filter((name) => isNodePart(part) || (part === 'etcd' && name === 'etcd'))
    .filter((name) => !removedNames.includes(name))
  const describeChange = (name: string): string =>
    `${facts.versions[name]} becomes ${ctx.bundleVersions[name]}`

  const distinctNames = names.filter(
    (name, i) => names.findIndex((other) => describeChange(other) === describeChange(name)) === i,
  )
  return [
    ...distinctNames.map((name) => `${name} ${describeChange(name)}`),
    ...removedNames.map((name) => `${name} is removed, because workers do not use it`),
  ].join(', ')
}

/** Services that are interrupted when a machine's binaries are replaced and restarted. */
const listInterruptions = (
  ctx: StepContext,
  machine: string,
  facts: MachineFacts,
  replacedBinaries: readonly string[],
): InterruptedService[] => {
  const { roles } = getMachineByName(ctx.cluster.machines, machine)
  const restarts = (unit: string, names: readonly string[]): boolean =>
    facts.units[unit] === 'active' && names.some((name) => replacedBinaries.includes(name))

  const isControlPlane = roles.includes('control-plane')
  const interrupts: InterruptedService[] = []
  if (restarts('etcd.service', ['etcd'])) interrupts.push('etcd')

  // A new version of the kubelet restarts all static pods, including etcd.
  if (isControlPlane && restarts('kubelet.service', apiServerBinaries)) {
    interrupts.push('api-server')
    if (roles.includes('etcd')) interrupts.push('etcd')
  }
  if (restarts('kubelet.service', nodeBinaries)) interrupts.push('kubelet')

  return [...new Set(interrupts)]
}

/** Installs the uploaded binaries. Later steps on the same machine restart the services. */
export const installBinaries: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    if (isInstalled(ctx, machine, facts)) return { state: 'done' }

    const isSameBuild = await hasSameBuilds(ctx, machine, facts)
    const reason =
      describeNewVersions(ctx, machine, facts) ||
      (isSameBuild ? 'no binary changes its version' : 'not installed yet')

    const replacedBinaries = listReplacedBinaries(ctx, facts, isSameBuild)
    const interrupts = listInterruptions(ctx, machine, facts, replacedBinaries)
    return { state: 'todo', reason, interrupts }
  },
  run: async (ctx, machine) => {
    const script = guestScript('install/install-binaries.sh', {
      from: uploadDir,
      stamp: stampPath('bundle'),
    })
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000 })
    ctx.invalidateCache(machine)
  },
}
