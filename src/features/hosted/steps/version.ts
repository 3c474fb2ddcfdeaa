import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import { compareVersions } from '../../../config/version-change.js'
import { problemError } from '../../../model/problem.js'
import { podFactsOf } from '../../../observe/objects.js'
import type { StepContext } from '../../../steps/context.js'
import { reviewObjects } from '../../../steps/edits/managed-objects.js'
import { valueAt } from '../../../steps/edits/object-fields.js'
import { setAsideObjects } from '../../../steps/edits/set-aside.js'
import type { StepWork } from '../../../steps/step.js'
import { type HostedComponent, hostedComponents, hostedNamespace } from '../render/names.js'
import { hostedDigest, hostedProgram } from '../render/objects.js'
import { hostedSet } from './declare.js'
import { hostOf, readyNodes } from './host-nodes.js'

/** One pod needs up to a minute to end its requests, and up to four to start. */
const timeoutMs = 360_000
/** The API servers of the host cluster may restart meanwhile. */
const hostMs = 60_000
const everyMs = 1000

/**
 * Asks the host cluster, repeatedly if no API server answers. Throws host-cluster-unreachable, or
 * the error of the last answer.
 */
const queryHost = <T extends object>(
  ctx: StepContext,
  question: (client: KubernetesClient) => Promise<T>,
): Promise<T> => {
  const host = hostOf(ctx)

  const query = async (): Promise<T | undefined> => {
    const client = await host.api(5000)
    return client && question(client)
  }

  return until(
    { everyMs, withinMs: hostMs, signal: ctx.signal, passing: isTransient },
    query,
    (last) => {
      throw (
        last ??
        problemError('host-cluster-unreachable', {
          host: host.cluster.name,
          seconds: hostMs / 1000,
        })
      )
    },
  )
}

interface HostedPod {
  name: string
  component: HostedComponent
  version: string
  ready: boolean
  reason: string
}

/** The pods of the control plane, without those that are ending. */
const podsNow = async (ctx: StepContext, client: KubernetesClient): Promise<HostedPod[]> => {
  const { items } = await client.list(
    `/api/v1/namespaces/${hostedNamespace(ctx.cluster.name)}/pods`,
  )

  return items
    .filter(({ metadata }) => !metadata.deletionTimestamp)
    .map(podFactsOf)
    .flatMap(({ name, images, ready, phase, reason = phase }) =>
      hostedComponents.flatMap((component) => {
        const image = images.find((candidate) => candidate.includes(`/${component}:`))
        return image
          ? [{ name, component, version: image.slice(image.lastIndexOf(':') + 1), ready, reason }]
          : []
      }),
    )
}

/**
 * How many pods of one component may be missing at once. The changed digest lets `hosted/declare`
 * restore the usual number after a kill.
 */
const mayMiss = (maxUnavailable: number): object => ({
  metadata: { annotations: { [hostedDigest]: 'changing' } },
  spec: { strategy: { rollingUpdate: { maxUnavailable } } },
})

/**
 * The image and the flags of a component, without what a person has edited and may keep. Sets other
 * edits of these fields aside.
 */
const programOf = async (ctx: StepContext, component: HostedComponent): Promise<object> => {
  const program = hostedProgram(component, ctx.cluster, ctx.timing)
  const set = await hostedSet(ctx)
  const objects = set?.objects.filter(
    ({ kind, metadata }) => kind === 'Deployment' && metadata.name === component,
  )
  if (!set || !objects) return program

  const reviews = await queryHost(ctx, (client) => reviewObjects(ctx, client, { ...set, objects }))
  await setAsideObjects(ctx, reviews)

  const container = [
    'f:spec',
    'f:template',
    'f:spec',
    'f:containers',
    `k:${JSON.stringify({ name: component })}`,
  ]

  return Object.fromEntries(
    Object.entries(program).filter(
      ([field]) => valueAt(reviews[0]?.applied, [...container, `f:${field}`]) !== undefined,
    ),
  )
}

/**
 * Gives the pods of one component the version in the file. The Deployment replaces one after
 * another, each when the previous one is ready.
 *
 * A failed node of the host cluster can leave one pod without a place. It counts as the one that
 * may be missing, so the Deployment would wait for the node. If the new version has already started
 * elsewhere, the Deployment may replace one of the others, and at least one continues to serve.
 */
const replacePods = async (ctx: StepContext, component: HostedComponent): Promise<void> => {
  const { name, kubernetesVersion: version } = ctx.cluster
  const path = `/apis/apps/v1/namespaces/${hostedNamespace(name)}/deployments/${component}`
  const containers = [await programOf(ctx, component)]

  const patch = (body: object) =>
    queryHost(ctx, (client) =>
      client.patch<{ spec: { replicas: number } }>(path, body, { type: 'strategic' }),
    )

  // An interrupted command may have left another number.
  const strategy = { rollingUpdate: { maxUnavailable: 1 } }
  const { spec } = await patch({ spec: { strategy, template: { spec: { containers } } } })
  let ready = -1
  let possible = spec.replicas
  let missing = 1

  const allow = async (desired: number): Promise<void> => {
    if (desired !== missing) await patch(mayMiss(desired))
    missing = desired
  }

  while (ready < possible) {
    let late: HostedPod | undefined

    const another = async (): Promise<number | undefined> => {
      const [all, nodes] = await queryHost(ctx, (client) =>
        Promise.all([podsNow(ctx, client), readyNodes(client)]),
      )
      const pods = all.filter((pod) => pod.component === component)
      late = pods.find((pod) => !pod.ready)

      const count = pods.filter((pod) => pod.ready && pod.version === version).length
      possible = Math.max(1, Math.min(spec.replicas, nodes.size))
      await allow(count > 0 && count < possible ? 1 + spec.replicas - possible : 1)
      return count > ready || count >= possible ? count : undefined
    }

    ready = await until({ everyMs, withinMs: timeoutMs, signal: ctx.signal }, another, () => {
      const reason = late ? `${late.name}: ${late.reason || 'not ready'}` : 'no pod was replaced'
      const host = hostOf(ctx).cluster.name
      throw problemError('hosted-pods-not-replaced', {
        component,
        version,
        host,
        reason,
        seconds: timeoutMs / 1000,
      })
    })

    ctx.emit({
      type: 'step.progress',
      step: 'hosted/version',
      done: ready,
      total: spec.replicas,
      unit: 'pods',
      note: component,
    })
  }
}

const [apiServer, ...clients] = hostedComponents

/**
 * Changes only the version and the flags of a control plane in service. The API servers must not be
 * older than the other components, so they change first in an upgrade, and last in a return to an
 * older version.
 */
export const changeHostedVersion: StepWork = {
  observe: async (ctx) => {
    if (!(await ctx.inService())) return { state: 'done' }

    const client = await hostOf(ctx).api(5000)
    if (!client) return { state: 'todo', reason: 'the host cluster does not answer' }

    const desired = ctx.cluster.kubernetesVersion
    const other = (await podsNow(ctx, client)).find((pod) => pod.version !== desired)
    return other
      ? { state: 'todo', reason: `${other.component} ${other.version} becomes ${desired}` }
      : { state: 'done' }
  },
  run: async (ctx) => {
    const pods = await queryHost(ctx, (client) => podsNow(ctx, client))
    const isReturn = pods.some(
      (pod) => compareVersions(pod.version, ctx.cluster.kubernetesVersion) > 0,
    )

    // A missing component is created later, with the new version.
    const isThere = (component: HostedComponent): boolean =>
      pods.some((pod) => pod.component === component)

    const order: HostedComponent[][] = isReturn ? [clients, [apiServer]] : [[apiServer], clients]
    for (const components of order) {
      await Promise.all(components.filter(isThere).map((component) => replacePods(ctx, component)))
    }
  },
}
