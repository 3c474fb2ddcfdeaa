import { readFile } from 'node:fs/promises'
import { describeError } from '../../../base/reason.js'
import { discardError } from '../../../base/trace.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { nameOf } from '../../../client/kubernetes-object.js'
import { addonObjects, manifestObjects } from '../../../config/manifest.js'
import type { Cluster } from '../../../model/cluster.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import { clusterObjects } from '../../../render/addons.js'
import type { StepContext } from '../../../steps/context.js'
import { findRelease } from '../client.js'
import { builtInObjects } from '../render/built-in.js'
import type { Chart } from '../settings.js'
import { type ChartInput, inputOf } from './chart-input.js'
import { type HelmCall, runHelm } from './helm.js'
import type { Owner } from './owners.js'
import { objectsOf, readReleases, releaseOf } from './releases.js'

/** What the files declare for one owner. */
export interface Desired {
  objects: KubernetesObject[]
  /** Texts that no message may contain. */
  secrets?: string[]
  /** Hooks change the cluster before the objects are applied. */
  hasHooks?: boolean
}

/**
 * The objects of the user's manifests. They can be Secrets, so they are no part of `Cluster`.
 * Throws unreadable-referenced-file.
 */
export const readManifests = async ({ addons }: Cluster): Promise<KubernetesObject[]> => {
  const files = (addons?.manifests ?? []).map((path, i) =>
    readFile(path, 'utf8')
      .then(addonObjects)
      .catch((error: unknown) => {
        throw problemError('unreadable-referenced-file', {
          field: `spec.addons.manifests[${i}]`,
          path,
          reason: describeError(error),
        })
      }),
  )

  return (await Promise.all(files)).flat()
}

/** What quorate declares outside of the add-ons. */
export const ownObjects = (cluster: Cluster): KubernetesObject[] => {
  const { plugin } = cluster.network
  return [
    ...clusterObjects(cluster),
    ...(plugin.kind === 'manifest' ? manifestObjects(plugin.text) : []),
  ]
}

// Without --reset-values, helm keeps the previous values if there are no new ones.
export const upgradeFlags = ['--install', '--reset-values', '--create-namespace']

const helmSaid = (error: unknown, words: RegExp): boolean =>
  error instanceof ProblemError && words.test(String(error.problem.data.said))

/** The objects that helm prints without asking the cluster. */
const printedBy = async (
  ctx: StepContext,
  chart: Chart,
  call: Omit<HelmCall, 'release'>,
): Promise<KubernetesObject[]> =>
  objectsOf(
    [{ manifest: await runHelm(ctx, { ...call, release: releaseOf(chart).metadata }) }],
    releaseOf(chart),
  )

/** Renders a chart in a dry run. Throws helm-missing, helm-failed. */
export const renderChart = async (
  ctx: StepContext,
  chart: Chart,
  input: ChartInput,
  flags: readonly string[] = [],
): Promise<Desired> => {
  const args = [...input.args, ...upgradeFlags, '--dry-run=server', '--output=json', ...flags]
  try {
    const output = await runHelm(ctx, {
      ...input,
      verb: 'upgrade',
      release: releaseOf(chart).metadata,
      args,
    })

    // The download of a chart from a registry prints lines before the result.
    const { manifest = '', hooks = [] }: { manifest?: string; hooks?: { events?: string[] }[] } =
      JSON.parse(output.slice(output.search(/^\{/m)))
    const hasHooks = hooks.some(({ events }) => events?.includes('pre-upgrade'))

    return {
      objects: objectsOf([{ manifest }], releaseOf(chart)),
      secrets: input.secrets,
      hasHooks,
    }
  } catch (error) {
    // The object may be moving here. The real run lacks this flag, so it takes only what was handed
    // over.
    if (flags.length === 0 && helmSaid(error, /cannot be imported/)) {
      discardError(error)
      return renderChart(ctx, chart, input, ['--take-ownership'])
    }

    // The kinds of the chart do not exist yet, or its step is changing it right now.
    if (!helmSaid(error, /no matches for kind|another operation|still in use/)) throw error

    discardError(error)
    const offline = [...input.args, '--no-hooks', `--kube-version=${ctx.cluster.kubernetesVersion}`]
    return {
      objects: await printedBy(ctx, chart, { ...input, verb: 'template', args: offline }),
      secrets: input.secrets,
    }
  }
}

/**
 * `withKinds`: also the directories crds of a chart, which a release does not list. Otherwise a
 * chart that has not changed needs no helm.
 */
export const wantedBy = async (
  ctx: StepContext,
  client: KubernetesClient,
  owner: Owner,
  withKinds = false,
): Promise<Desired> => {
  if (owner === 'built-in') return { objects: builtInObjects(ctx.cluster) }
  if (owner === 'manifests') return { objects: await readManifests(ctx.cluster) }

  const chart = ctx.cluster.addons?.charts?.find((entry) => nameOf(releaseOf(entry)) === owner)
  if (!chart) return { objects: [] }

  const input = await inputOf(chart)
  const isSame = (await readReleases(client)).get(owner)?.digest === input.digest
  const revisions = isSame ? await findRelease(client, releaseOf(chart).metadata) : []
  const objects =
    revisions.length > 0
      ? objectsOf(revisions, releaseOf(chart))
      : (await renderChart(ctx, chart, input)).objects
  const source = input.args.filter((arg) => !arg.startsWith('--values='))
  const kinds = withKinds
    ? await printedBy(ctx, chart, { verb: 'show', args: ['crds', ...source] })
    : []

  return { objects: [...objects, ...kinds], secrets: input.secrets }
}
