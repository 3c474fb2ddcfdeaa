// Extends the upload and install steps of binaries.ts, so that they also restore deleted binaries
// and images. The bundle is the set of binaries, images and packages that quorate installs. Its
// "pins" are their locked versions, and a `BundlePart` is the subset that a machine's roles need.

import { basename } from 'node:path'
import { getDesiredBundleSpec } from '../bundle/bundle-spec.js'
import { listInstalledBinaryPaths, readSelectedPins } from '../bundle/pins.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import {
  type BundlePart,
  getBundlePart,
  installBinaries,
  isNodePart,
  keepsBinary,
  mixedBundleStamp,
  needsBinary,
  uploadBinaries,
} from './binaries.js'
import type { StepContext } from './context.js'
import { stampPath } from './stamp.js'
import { staticPods } from './static-pods/files.js'
import type { StepWork } from './step.js'
import { listProvidedServices } from './units.js'
import { withVipManagerGuard } from './vip-manager-in-use.js'

const versionsPath = '/usr/local/share/quorate/versions'

const getMachinePart = ({ cluster }: StepContext, machine: string): BundlePart =>
  getBundlePart(getMachineByName(cluster.machines, machine))

/**
 * The names of the required binaries that a machine is missing. Empty before the first
 * installation, and for a session that installs nothing.
 */
const listMissingBinaries = (ctx: StepContext, { machine, files }: MachineFacts): string[] => {
  if (files[stampPath('bundle')] === undefined) return []

  const part = getMachinePart(ctx, machine)
  return listInstalledBinaryPaths()
    .filter((path) => files[path] === undefined)
    .map((path) => basename(path))
    .filter((name) => !keepsBinary(getMachineByName(ctx.cluster.machines, machine), name))
    .filter((name) => name in ctx.bundleVersions && needsBinary(part, name))
}

/** The missing binaries that the machine still lists as installed. */
const listDeletedBinaries = (ctx: StepContext, facts: MachineFacts): string[] =>
  listMissingBinaries(ctx, facts).filter((name) => name in facts.versions)

/** The bundle's images that a node is missing. Empty if containerd does not respond. */
const listDeletedImages = async (ctx: StepContext, facts: MachineFacts): Promise<string[]> => {
  const part = getMachinePart(ctx, facts.machine)
  const runsContainerd = isNodePart(part) && facts.units['containerd.service'] === 'active'
  if (!runsContainerd) return []
  if (Object.keys(ctx.bundleVersions).length === 0) return []

  const { exit, stdout } = await ctx.fleet
    .machine(facts.machine)
    .sh('ctr --timeout 5s --connect-timeout 1s --namespace k8s.io images ls -q', {
      timeoutMs: 30_000,
      allowFailure: true,
    })
  if (exit !== 0) return []

  const storedImages = stdout.split('\n')
  const { images } = await readSelectedPins(getDesiredBundleSpec(ctx.cluster))

  return images
    .filter(
      ({ program }) => part === 'control-plane' || !staticPods.some((name) => name === program),
    )
    .filter(({ program }) => program !== 'kube-proxy' || !ctx.cluster.keep?.kubeProxy)
    .map(({ reference }) => reference)
    .filter((reference) => !storedImages.includes(reference))
}

const listDeletedArtifacts = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const facts = await ctx.facts(machine)
  return [...listDeletedBinaries(ctx, facts), ...(await listDeletedImages(ctx, facts))]
}

/** Like `uploadBinaries`, and also uploads the binaries and images that somebody has deleted. */
const uploadWithRepair: StepWork = {
  observe: async (ctx, machine) => {
    const status = await uploadBinaries.observe(ctx, machine)
    if (status.state !== 'done') return status

    const deletedNames = await listDeletedArtifacts(ctx, machine)
    if (deletedNames.length === 0) return status

    return { state: 'todo', reason: `missing: ${deletedNames.join(', ')}` }
  },
  run: async (ctx, machine) => {
    if (!ctx.upload) throw problemError('programs-missing', {}, { machine })

    const facts = await ctx.facts(machine)
    const deletedNames = listDeletedBinaries(ctx, facts)

    // With this stamp, an upload sends the images that are absent and the binaries that are not
    // listed. The stamp comes first, so that the next run continues an interrupted one.
    if (deletedNames.length > 0 || (await uploadBinaries.observe(ctx, machine)).state === 'done') {
      const remainingVersions = Object.entries(facts.versions).filter(
        ([name]) => !deletedNames.includes(name),
      )
      await ctx.fleet.machine(machine).write([
        { path: stampPath('bundle'), content: mixedBundleStamp, mode: 0o600 },
        {
          path: versionsPath,
          content: remainingVersions.map(([name, version]) => `${name} ${version}\n`).join(''),
        },
      ])
    }

    await uploadBinaries.run(ctx, machine)
  },
}

export const uploadBundle = withVipManagerGuard(uploadWithRepair)

/** A service that kept running after its binary was deleted restarts when it is reinstalled. */
const listReinstallInterruptions = (
  ctx: StepContext,
  facts: MachineFacts,
): InterruptedService[] => {
  const restarts = (name: string): boolean =>
    facts.units[`${name}.service`] === 'active' && listMissingBinaries(ctx, facts).includes(name)

  const spec = getMachineByName(ctx.cluster.machines, facts.machine)
  const interrupts: InterruptedService[] = []

  if (restarts('etcd')) interrupts.push('etcd')
  if (restarts('kubelet') && spec.roles.includes('control-plane')) {
    const staticPodServices = listProvidedServices(spec).filter(
      (service) => service === 'api-server' || service === 'etcd',
    )
    interrupts.push(...staticPodServices)
  }
  if (restarts('kubelet') || restarts('containerd')) interrupts.push('kubelet')

  return interrupts
}

/** Like `installBinaries`, and also reinstalls the binaries that somebody has deleted. */
export const installBundle: StepWork = {
  observe: async (ctx, machine) => {
    const [status, facts] = await Promise.all([
      installBinaries.observe(ctx, machine),
      ctx.facts(machine),
    ])
    const interrupts = listReinstallInterruptions(ctx, facts)

    if (status.state === 'todo') {
      return { ...status, interrupts: [...new Set([...(status.interrupts ?? []), ...interrupts])] }
    }

    const deletedNames = listDeletedBinaries(ctx, facts)
    return status.state === 'done' && deletedNames.length > 0
      ? { state: 'todo', reason: `missing: ${deletedNames.join(', ')}`, interrupts }
      : status
  },
  run: installBinaries.run,
}
