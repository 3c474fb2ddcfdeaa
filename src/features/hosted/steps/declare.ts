// The steps that install a control plane as pods in a host cluster: check access to that cluster,
// add routes to the hosted ("guest") cluster's pods, and apply the objects.

import { sha256 } from '../../../base/sha256.js'
import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import type { Namespace } from '../../../client/kubernetes-namespace.js'
import { nodes } from '../../../model/cluster.js'
import { problem, problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import {
  applyReviewedObjects,
  type ObjectSet,
  observeReviewedObjects,
  reviewObjects,
} from '../../../steps/edits/managed-objects.js'
import { sendWithRetry } from '../../../steps/server-side-apply.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { guestRouteFiles, guestUnit, renderGuestRoutesCheck } from '../render/guest-routes.js'
import { hostedNamespace } from '../render/names.js'
import { hostedObjects } from '../render/objects.js'
import { queryHost } from './host-api.js'
import { onHostNodes, requireHostAccess } from './host-nodes.js'

/** Long enough for terminating API servers, which have one minute for in-flight requests. */
const namespaceDeletionMs = 150_000

const connectToHostApi = async (
  ctx: StepContext,
  deadlineMs: number,
): Promise<KubernetesClient> => {
  const host = requireHostAccess(ctx)
  const client = await host.api(deadlineMs)
  if (!client) {
    throw problemError('host-cluster-unreachable', {
      host: host.cluster.name,
      seconds: Math.round(deadlineMs / 1000),
    })
  }

  return client
}

/** Verifies before any change that the host cluster's credentials exist and its API responds. */
export const findHost: StepWork = {
  observe: async (ctx): Promise<StepStatus> => {
    const host = requireHostAccess(ctx)
    if (!host.known) {
      return {
        state: 'blocked',
        problem: problem('host-cluster-keys-missing', {
          host: host.cluster.name,
          file: ctx.cluster.hosted?.hostFile ?? '',
        }),
      }
    }

    if (await host.api(10_000)) return { state: 'done' }

    return {
      state: 'blocked',
      problem: problem('host-cluster-unreachable', { host: host.cluster.name, seconds: 10 }),
    }
  },
  run: async () => {},
}

/**
 * Installs the routes to the pods of the hosted cluster on each node of the host cluster, with
 * separate files and a separate unit.
 */
export const installGuestRoutes: StepWork = {
  observe: async (ctx): Promise<StepStatus> => {
    const { cluster, fleet } = requireHostAccess(ctx)
    const checksums = guestRouteFiles(ctx.cluster).map(({ path, content }) => ({
      path,
      sum: sha256(content),
    }))
    const script = renderGuestRoutesCheck(ctx.cluster, checksums)

    const results = await Promise.all(
      nodes(cluster).map(async ({ name }) => {
        const { stdout } = await fleet
          .machine(name)
          .sh(script, { timeoutMs: 15_000, allowFailure: true })
          .catch(fallBackTo({ stdout: '' }))

        return stdout.trim() === 'in-place' ? [] : [name]
      }),
    )

    const outdatedNodes = results.flat()
    return outdatedNodes.length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `not on ${outdatedNodes.join(', ')}` }
  },
  run: async (ctx) => {
    const names = nodes(requireHostAccess(ctx).cluster).map(({ name }) => name)
    const unit = guestUnit(ctx.cluster.name)
    const script = `set -e
systemctl daemon-reload
systemctl enable --no-reload --quiet ${unit}
systemctl start ${unit}
# Also where it was active already, with other routes.
systemctl reload ${unit}
`

    await onHostNodes(ctx, names, async (node) => {
      await node.write(guestRouteFiles(ctx.cluster))
      await node.sh(script, { timeoutMs: 30_000 })
    })
  },
}

/**
 * The objects of the control plane in the host cluster. Undefined if its certificates are not
 * issued yet.
 */
export const buildHostedObjectSet = async (ctx: StepContext): Promise<ObjectSet | undefined> => {
  const { hosted, name } = ctx.cluster
  const secrets = await ctx.hostedSecrets?.()
  if (!hosted || !secrets) return undefined

  return {
    record: { namespace: hostedNamespace(name), name: 'quorate-written' },
    objects: hostedObjects(ctx.cluster, hosted, ctx.timing, secrets),
    findClusterFileField: (_, path) => {
      if (path === 'spec.replicas') return 'spec.controlPlane.hosted.replicas'
      return /\.(command|args)$/.test(path) ? 'spec.controlPlane.extraArgs' : undefined
    },
  }
}

const isTerminating = (object: Pick<KubernetesObject, 'metadata'> | undefined): boolean =>
  object !== undefined && 'deletionTimestamp' in object.metadata

/** The conditions of a terminating namespace name the objects and finalizers that remain. */
const describeDeletion = (name: string, namespace: Namespace | undefined): string => {
  const status = namespace?.status
  const obstacle = status?.conditions?.findLast((condition) => condition.status === 'True')

  return `the namespace ${name} to be deleted${obstacle ? ` (${obstacle.message})` : ''}`
}

/** Turns a rejected Service port or address into a problem that the user can fix. */
const translateServiceError = (ctx: StepContext, error: unknown): unknown => {
  if (
    !(error instanceof ApiError) ||
    error.status !== 422 ||
    !/port|loadBalancer/i.test(error.text)
  ) {
    return error
  }

  return problemError(
    'hosted-service-refused',
    { host: requireHostAccess(ctx).cluster.name, message: error.text },
    { cause: error },
  )
}

/**
 * Applies all control plane objects. Idempotent. Changed keys replace the pods,
 * one after another.
 */
export const declareHosted: StepWork = {
  observe: async (ctx): Promise<StepStatus> => {
    if (!(await requireHostAccess(ctx).api(2000))) {
      return { state: 'todo', reason: 'the host cluster does not respond' }
    }

    const objectSet = await buildHostedObjectSet(ctx)
    if (!objectSet) return { state: 'todo', reason: 'certificates are not issued yet' }

    return queryHost<StepStatus>(ctx, async (client) => {
      const reviews = await reviewObjects(ctx, client, objectSet)
      return reviews.some(({ live }) => isTerminating(live))
        ? { state: 'todo', reason: 'its objects are being deleted' }
        : observeReviewedObjects(client, reviews)
    })
  },
  run: async (ctx) => {
    const client = await connectToHostApi(ctx, 30_000)
    const objectSet = await buildHostedObjectSet(ctx)
    if (!objectSet) {
      throw problemError('unexpected-step-error', { reason: 'no certificates were issued' })
    }

    const path = `/api/v1/namespaces/${hostedNamespace(ctx.cluster.name)}`
    let namespace: KubernetesObject | undefined

    const isFree = async (): Promise<true | undefined> => {
      namespace = await sendWithRetry(
        'the API of the host cluster',
        (options) => client.find(path, options),
        ctx.signal,
      )
      return isTerminating(namespace) ? undefined : true
    }

    const waitsFor = (): string => describeDeletion(hostedNamespace(ctx.cluster.name), namespace)
    const retryOptions = {
      waitsFor,
      everyMs: 500,
      withinMs: namespaceDeletionMs,
      signal: ctx.signal,
    }
    await until(retryOptions, isFree, () => {
      throw problemError('hosted-namespace-terminating', {
        host: requireHostAccess(ctx).cluster.name,
        namespace: hostedNamespace(ctx.cluster.name),
        seconds: namespaceDeletionMs / 1000,
      })
    })

    try {
      const reviews = await queryHost(ctx, (client) => reviewObjects(ctx, client, objectSet))
      await applyReviewedObjects(ctx, client, objectSet.record, reviews)
    } catch (error) {
      throw translateServiceError(ctx, error)
    }
  },
}
