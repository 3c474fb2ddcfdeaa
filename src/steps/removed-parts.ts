import { basename } from 'node:path'
import { installedPrograms, readPins, select } from '../bundle/pins.js'
import { wantedBy } from '../bundle/wanted.js'
import { pick } from '../machine/ssh-fleet.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import { withFreeManager } from './other-use.js'
import {
  type BundlePart,
  bundlePartOf,
  installPrograms,
  isNode,
  keepsProgram,
  mixedStamp,
  uploadPrograms,
} from './programs.js'
import { stampPath } from './stamp.js'
import { staticPods } from './static-pods/files.js'
import type { StepWork } from './step.js'
import { providedBy } from './units.js'

const versionsPath = '/usr/local/share/quorate/versions'

const partOf = ({ cluster }: StepContext, machine: string): BundlePart =>
  bundlePartOf(pick(cluster.machines, machine))

/**
 * Names of the programs that a machine needs and lacks. Empty before the first installation, and
 * for a session that installs nothing.
 */
const absentPrograms = (ctx: StepContext, { machine, files }: MachineFacts): string[] => {
  if (files[stampPath('bundle')] === undefined) return []

  const part = partOf(ctx, machine)
  return installedPrograms()
    .filter((path) => files[path] === undefined)
    .map((path) => basename(path))
    .filter((name) => !keepsProgram(pick(ctx.cluster.machines, machine), name))
    .filter(
      (name) =>
        name in ctx.bundleVersions &&
        (isNode(part) || (part === 'etcd' && name.startsWith('etcd'))),
    )
}

/** Those that the machine still lists as installed. */
const removedPrograms = (ctx: StepContext, facts: MachineFacts): string[] =>
  absentPrograms(ctx, facts).filter((name) => name in facts.versions)

/** Images of the installed bundle that a node lacks. Empty if containerd does not answer. */
const removedImages = async (ctx: StepContext, facts: MachineFacts): Promise<string[]> => {
  const part = partOf(ctx, facts.machine)
  if (
    !isNode(part) ||
    facts.units['containerd.service'] !== 'active' ||
    Object.keys(ctx.bundleVersions).length === 0
  ) {
    return []
  }

  const { exit, stdout } = await ctx.fleet
    .machine(facts.machine)
    .sh('ctr --timeout 5s --connect-timeout 1s --namespace k8s.io images ls -q', {
      timeoutMs: 30_000,
      allowFailure: true,
    })
  if (exit !== 0) return []

  const present = stdout.split('\n')
  return select(await readPins(ctx.cluster.kubernetesVersion), wantedBy(ctx.cluster))
    .images.filter(
      ({ program }) => part === 'control-plane' || !staticPods.some((name) => name === program),
    )
    .filter(({ program }) => program !== 'kube-proxy' || !ctx.cluster.keep?.kubeProxy)
    .map(({ reference }) => reference)
    .filter((reference) => !present.includes(reference))
}

const removedParts = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const facts = await ctx.facts(machine)
  return [...removedPrograms(ctx, facts), ...(await removedImages(ctx, facts))]
}

/** Like `uploadPrograms`, and also uploads the programs and images that somebody has removed. */
const uploadParts: StepWork = {
  observe: async (ctx, machine) => {
    const seen = await uploadPrograms.observe(ctx, machine)
    const removed = seen.state === 'done' ? await removedParts(ctx, machine) : []
    return removed.length > 0 ? { state: 'todo', reason: `missing: ${removed.join(', ')}` } : seen
  },
  run: async (ctx, machine) => {
    if (!ctx.upload) throw problemError('programs-missing', {}, { machine })

    const facts = await ctx.facts(machine)
    const removed = removedPrograms(ctx, facts)

    // With this stamp, an upload sends the images that are absent and the programs that are not
    // listed. The stamp comes first, so that the next run continues an interrupted one.
    if (removed.length > 0 || (await uploadPrograms.observe(ctx, machine)).state === 'done') {
      const listed = Object.entries(facts.versions).filter(([name]) => !removed.includes(name))
      await ctx.fleet.machine(machine).write([
        { path: stampPath('bundle'), content: mixedStamp, mode: 0o600 },
        {
          path: versionsPath,
          content: listed.map(([name, version]) => `${name} ${version}\n`).join(''),
        },
      ])
    }

    await uploadPrograms.run(ctx, machine)
  },
}

export const uploadBundle = withFreeManager(uploadParts)

/** A service that outlived its program restarts when the program is back. */
const interruptedByReturn = (ctx: StepContext, facts: MachineFacts): Interrupted[] => {
  const restarts = (name: string): boolean =>
    facts.units[`${name}.service`] === 'active' && absentPrograms(ctx, facts).includes(name)

  const spec = pick(ctx.cluster.machines, facts.machine)
  const ofStaticPods = providedBy(spec).filter(
    (service) => service === 'api-server' || service === 'etcd',
  )

  return [
    ...(restarts('etcd') ? (['etcd'] as const) : []),
    ...(restarts('kubelet') && spec.roles.includes('control-plane') ? ofStaticPods : []),
    ...(restarts('kubelet') || restarts('containerd') ? (['kubelet'] as const) : []),
  ]
}

/** Like `installPrograms`, and also installs the programs that somebody has removed. */
export const installBundle: StepWork = {
  observe: async (ctx, machine) => {
    const [seen, facts] = await Promise.all([
      installPrograms.observe(ctx, machine),
      ctx.facts(machine),
    ])
    const interrupts = interruptedByReturn(ctx, facts)

    if (seen.state === 'todo') {
      return { ...seen, interrupts: [...new Set([...(seen.interrupts ?? []), ...interrupts])] }
    }

    const removed = removedPrograms(ctx, facts)
    return seen.state === 'done' && removed.length > 0
      ? { state: 'todo', reason: `missing: ${removed.join(', ')}`, interrupts }
      : seen
  },
  run: installPrograms.run,
}
