// Upgrades or downgrades a control plane that runs as Deployments in a host cluster.

import { until } from '../../../base/until.js'
import { compareVersions } from '../../../base/version.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Deployment } from '../../../client/kubernetes-controller.js'
import type { LiveObject } from '../../../client/kubernetes-object.js'
import { problemError } from '../../../model/problem.js'
import { toPodFacts } from '../../../observe/objects.js'
import { readFailuresAt } from '../../../observe/pod-failures.js'
import { monitorPods } from '../../../observe/pod-monitor.js'
import type { StepContext } from '../../../steps/context.js'
import { reviewObjects } from '../../../steps/edits/managed-objects.js'
import { getFieldValue } from '../../../steps/edits/object-fields.js'
import { setAsideObjects } from '../../../steps/edits/set-aside.js'
import type { StepWork } from '../../../steps/step.js'
import { type HostedComponent, hostedComponents, hostedNamespace } from '../render/names.js'
import { hostedDigest, renderVersionedContainer } from '../render/objects.js'
import { buildHostedObjectSet } from './declare.js'
import { queryHost } from './host-api.js'
import { listReadyHostNodes, requireHostAccess } from './host-nodes.js'

/** One pod needs up to a minute to finish its requests, and up to four to start. */
const podTimeoutMs = 360_000
const everyMs = 1000

interface HostedPod {
  component: HostedComponent
  version: string
  ready: boolean
}

/** Lists the control plane pods that are not terminating. */
const listHostedPods = async (ctx: StepContext, client: KubernetesClient): Promise<HostedPod[]> => {
  const { items } = await client.list(
    `/api/v1/namespaces/${hostedNamespace(ctx.cluster.name)}/pods`,
  )

  return items
    .filter(({ metadata }) => !metadata.deletionTimestamp)
    .map(toPodFacts)
    .flatMap(({ images, ready }) =>
      hostedComponents.flatMap((component) => {
        const image = images.find((candidate) => candidate.includes(`/${component}:`))
        return image ? [{ component, version: image.slice(image.lastIndexOf(':') + 1), ready }] : []
      }),
    )
}

/**
 * Sets how many pods of a component may be unavailable at once. It also changes the digest, so that
 * `hosted/declare` restores the usual value if this command is killed.
 */
const buildMaxUnavailablePatch = (maxUnavailable: number): object => ({
  metadata: { annotations: { [hostedDigest]: 'changing' } },
  spec: { strategy: { rollingUpdate: { maxUnavailable } } },
})

/**
 * Returns the image and command of a component, without the fields whose manual edits are kept.
 * Other manual edits of these fields are set aside.
 */
const prepareContainerPatch = async (
  ctx: StepContext,
  component: HostedComponent,
): Promise<object> => {
  const fields = renderVersionedContainer(component, ctx.cluster, ctx.timing)
  const objectSet = await buildHostedObjectSet(ctx)
  const objects = objectSet?.objects.filter(
    ({ kind, metadata }) => kind === 'Deployment' && metadata.name === component,
  )
  if (!objectSet || !objects) return fields

  const reviews = await queryHost(ctx, (client) =>
    reviewObjects(ctx, client, { ...objectSet, objects }),
  )
  await setAsideObjects(ctx, reviews)

  const containerPath = [
    'f:spec',
    'f:template',
    'f:spec',
    'f:containers',
    `k:${JSON.stringify({ name: component })}`,
  ]

  return Object.fromEntries(
    Object.entries(fields).filter(
      ([field]) =>
        getFieldValue(reviews[0]?.applied, [...containerPath, `f:${field}`]) !== undefined,
    ),
  )
}

/**
 * Updates the pods of one component to the desired version. The Deployment replaces one after
 * another, each when the previous one is ready.
 *
 * A failed node of the host cluster can leave one pod unschedulable. It counts as the one that may
 * be unavailable, so the Deployment would wait for the node. If the new version has already started
 * elsewhere, the Deployment may replace one of the others, and at least one continues to serve.
 */
const replacePods = async (ctx: StepContext, component: HostedComponent): Promise<void> => {
  const { name, kubernetesVersion: version } = ctx.cluster
  const path = `/apis/apps/v1/namespaces/${hostedNamespace(name)}/deployments/${component}`
  const containers = [await prepareContainerPatch(ctx, component)]

  const patch = (body: object) =>
    queryHost(ctx, (client) =>
      client.patch<LiveObject<Deployment, 'replicas'>>(path, body, { type: 'strategic' }),
    )

  // An interrupted command may have left a different maxUnavailable.
  const strategy = { rollingUpdate: { maxUnavailable: 1 } }
  const { spec } = await patch({ spec: { strategy, template: { spec: { containers } } } })
  let updatedCount = -1
  let maxUnavailable = 1

  const setMaxUnavailable = async (desired: number): Promise<void> => {
    if (desired !== maxUnavailable) await patch(buildMaxUnavailablePatch(desired))
    maxUnavailable = desired
  }

  const host = requireHostAccess(ctx)
  const monitor = monitorPods(host)

  const giveUp = (): never => {
    throw problemError('hosted-pods-not-replaced', {
      component,
      version,
      host: host.cluster.name,
      reason: monitor.describe() || 'no pod was replaced',
      seconds: monitor.getElapsedSeconds(),
    })
  }

  const poll = async (extendDeadline: () => void): Promise<true | undefined> => {
    const [hostedPods, nodes] = await queryHost(ctx, (client) =>
      Promise.all([listHostedPods(ctx, client), listReadyHostNodes(client)]),
    )
    const pods = hostedPods.filter((pod) => pod.component === component)

    const count = pods.filter((pod) => pod.ready && pod.version === version).length
    const schedulableCount = Math.max(1, Math.min(spec.replicas, nodes.size))
    const isPartlyUpdated = count > 0 && count < schedulableCount
    const unschedulableCount = spec.replicas - schedulableCount
    await setMaxUnavailable(isPartlyUpdated ? 1 + unschedulableCount : 1)

    if (count > updatedCount) {
      updatedCount = count
      extendDeadline()
      const amount = { done: count, total: spec.replicas, unit: 'pods', note: component }
      ctx.emit({ type: 'step.progress', step: 'hosted/version', ...amount })
    }
    if (count >= schedulableCount) return true

    const stuck = await monitor.findStuck((client) => readFailuresAt(client, path))
    const isBlocked = stuck.some(({ kind }) => kind !== 'unschedulable' || unschedulableCount === 0)
    return isBlocked ? giveUp() : undefined
  }

  const waitsFor = (): string =>
    monitor.explain(`Deployment ${hostedNamespace(name)}/${component} to run ${version}`)
  await until({ waitsFor, everyMs, withinMs: podTimeoutMs, signal: ctx.signal }, poll, giveUp)
}

const [apiServer, ...otherComponents] = hostedComponents

/**
 * Changes only the version and the flags of a control plane in service. The API servers must not be
 * older than the other components, so they change first in an upgrade, and last in a downgrade.
 */
export const changeHostedVersion: StepWork = {
  observe: async (ctx) => {
    if (!(await ctx.inService())) return { state: 'done' }

    if (!(await requireHostAccess(ctx).api(5000))) {
      return { state: 'todo', reason: 'the host cluster does not respond' }
    }

    const desired = ctx.cluster.kubernetesVersion
    const pods = await queryHost(ctx, (client) => listHostedPods(ctx, client))
    const outdatedPod = pods.find((pod) => pod.version !== desired)
    return outdatedPod
      ? {
          state: 'todo',
          reason: `${outdatedPod.component} ${outdatedPod.version} becomes ${desired}`,
        }
      : { state: 'done' }
  },
  run: async (ctx) => {
    const pods = await queryHost(ctx, (client) => listHostedPods(ctx, client))
    const isDowngrade = pods.some(
      (pod) => compareVersions(pod.version, ctx.cluster.kubernetesVersion) > 0,
    )

    // A missing component is created later, with the new version.
    const hasPods = (component: HostedComponent): boolean =>
      pods.some((pod) => pod.component === component)

    const order: HostedComponent[][] = isDowngrade
      ? [otherComponents, [apiServer]]
      : [[apiServer], otherComponents]
    for (const components of order) {
      await Promise.all(components.filter(hasPods).map((component) => replacePods(ctx, component)))
    }
  },
}
