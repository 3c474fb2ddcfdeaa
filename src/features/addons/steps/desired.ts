// Reads the desired objects of an add-on: the built-in ones, the user's manifests or a chart.

import { describeError } from '../../../base/describe-error.js'
import { inputLimits } from '../../../base/input-limits.js'
import { readTextFile } from '../../../base/text.js'
import { discardError } from '../../../base/trace.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { formatObjectName } from '../../../client/kubernetes-object.js'
import { parseAddonObjects, parseManifestObjects } from '../../../config/manifest.js'
import type { Cluster } from '../../../model/cluster.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import { clusterObjects } from '../../../render/addons.js'
import type { StepContext } from '../../../steps/context.js'
import { findRelease } from '../client.js'
import { builtInObjects } from '../render/built-in.js'
import type { Chart } from '../settings.js'
import { type ChartInput, readChartInput } from './chart-input.js'
import { type HelmCall, runHelm } from './helm.js'
import type { AddonOwner } from './owners.js'
import { parseReleaseObjects, readReleases, toRecordedRelease } from './releases.js'

/** What the files declare for one add-on. */
export interface DesiredAddon {
  objects: KubernetesObject[]
  /** Strings that no message may contain. */
  secrets?: string[]
  /** Hooks change the cluster before the objects are applied. */
  hasHooks?: boolean
}

/**
 * The objects of the user's manifests. They can be Secrets, so they are not part of `Cluster`.
 * Throws unreadable-referenced-file.
 */
export const readManifests = async ({ addons }: Cluster): Promise<KubernetesObject[]> => {
  const files = (addons?.manifests ?? []).map((path, i) =>
    readTextFile(path, inputLimits.manifestBytes)
      .then(parseAddonObjects)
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
export const listCoreObjects = (cluster: Cluster): KubernetesObject[] => {
  const { plugin } = cluster.network
  return [
    ...clusterObjects(cluster),
    ...(plugin.kind === 'manifest' ? parseManifestObjects(plugin.text) : []),
  ]
}

// Without --reset-values, helm keeps the previous values if there are no new ones.
export const upgradeFlags = ['--install', '--reset-values', '--create-namespace']

const matchesHelmError = (error: unknown, pattern: RegExp): boolean =>
  error instanceof ProblemError && pattern.test(String(error.problem.data.said))

/** The objects that helm prints without querying the cluster. */
const renderOffline = async (
  ctx: StepContext,
  chart: Chart,
  call: Omit<HelmCall, 'release'>,
): Promise<KubernetesObject[]> => {
  const release = toRecordedRelease(chart)
  const manifest = await runHelm(ctx, { ...call, release: release.metadata })
  return parseReleaseObjects([{ manifest }], release)
}

/** Renders a chart in a dry run. Throws helm-missing, helm-failed. */
export const renderChart = async (
  ctx: StepContext,
  chart: Chart,
  input: ChartInput,
  flags: readonly string[] = [],
): Promise<DesiredAddon> => {
  const args = [...input.args, ...upgradeFlags, '--dry-run=server', '--output=json', ...flags]
  try {
    const output = await runHelm(ctx, {
      ...input,
      verb: 'upgrade',
      release: toRecordedRelease(chart).metadata,
      args,
    })

    // The download of a chart from a registry prints lines before the result.
    const { manifest = '', hooks = [] }: { manifest?: string; hooks?: { events?: string[] }[] } =
      JSON.parse(output.slice(output.search(/^\{/m)))
    const hasHooks = hooks.some(({ events }) => events?.includes('pre-upgrade'))

    return {
      objects: parseReleaseObjects([{ manifest }], toRecordedRelease(chart)),
      secrets: input.secrets,
      hasHooks,
    }
  } catch (error) {
    // An existing object may be moving to this release from another add-on, so retry with
    // --take-ownership. The real run does not get this flag, and only takes what was handed over.
    if (flags.length === 0 && matchesHelmError(error, /cannot be imported/)) {
      discardError(error)
      return renderChart(ctx, chart, input, ['--take-ownership'])
    }

    // Fall back to `helm template` if the chart's CRDs do not exist yet, or the charts step is
    // changing the release right now.
    if (!matchesHelmError(error, /no matches for kind|another operation|still in use/)) throw error

    discardError(error)
    const templateArgs = [
      ...input.args,
      '--no-hooks',
      `--kube-version=${ctx.cluster.kubernetesVersion}`,
    ]
    return {
      objects: await renderOffline(ctx, chart, { ...input, verb: 'template', args: templateArgs }),
      secrets: input.secrets,
    }
  }
}

/**
 * Reads what the files declare for an add-on. `includeCrds` adds a chart's crds/ directories, which
 * a release does not list. Without it, helm is not run for an unchanged chart.
 */
export const readDesiredAddon = async (
  ctx: StepContext,
  client: KubernetesClient,
  owner: AddonOwner,
  includeCrds = false,
): Promise<DesiredAddon> => {
  if (owner === 'built-in') return { objects: builtInObjects(ctx.cluster) }
  if (owner === 'manifests') return { objects: await readManifests(ctx.cluster) }

  const chart = ctx.cluster.addons?.charts?.find(
    (entry) => formatObjectName(toRecordedRelease(entry)) === owner,
  )
  if (!chart) return { objects: [] }

  const input = await readChartInput(chart)
  const hasSameInput = (await readReleases(client)).get(owner)?.digest === input.digest
  const revisions = hasSameInput ? await findRelease(client, toRecordedRelease(chart).metadata) : []
  const objects =
    revisions.length > 0
      ? parseReleaseObjects(revisions, toRecordedRelease(chart))
      : (await renderChart(ctx, chart, input)).objects

  const sourceArgs = input.args.filter((arg) => !arg.startsWith('--values='))
  const crds = includeCrds
    ? await renderOffline(ctx, chart, { verb: 'show', args: ['crds', ...sourceArgs] })
    : []

  return { objects: [...objects, ...crds], secrets: input.secrets }
}
