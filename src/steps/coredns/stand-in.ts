// A temporary pod that serves DNS while the only replica of CoreDNS is replaced. Unlike a second
// replica, it leaves the Deployment as its owner has scaled it, even if quorate is killed.

import { describeError } from '../../base/describe-error.js'
import { until } from '../../base/until.js'
import { ApiError } from '../../client/kubernetes-error.js'
import { isReady } from '../../client/kubernetes-object.js'
import { getPodPath, isFinished, isPodTerminating, type Pod } from '../../client/kubernetes-pod.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../../drain/access.js'
import { diagnosePod } from '../../drain/stuck-pods.js'
import type { StepContext } from '../context.js'
import type { CorednsDeployment } from './deployment.js'

const label = 'quorate.dev/stand-in'

const startTimeoutMs = 60_000

/** Longer than quorate waits for its start, the eviction and the replacement together. */
const lifetimeSeconds = 600

/**
 * It joins the Service by the labels of the template. It requests nothing and is not critical, so
 * it preempts nothing. If quorate is killed, it terminates by itself.
 */
export const buildStandIn = ({ spec: { template } }: CorednsDeployment, nodeName: string): Pod => {
  const containers = (template.spec.containers ?? []).map((container) => ({
    ...container,
    resources: { ...container.resources, requests: { cpu: '0', memory: '0' } },
  }))
  const overrides = { priorityClassName: undefined, activeDeadlineSeconds: lifetimeSeconds }

  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: `stand-in-for-coredns-${Date.now().toString(36)}`,
      namespace: 'kube-system',
      labels: { ...template.metadata.labels, [label]: 'coredns' },
    },
    spec: { ...template.spec, ...overrides, nodeName, containers },
  }
}

export const listStandIns = async (client: NodeClient): Promise<Pod[]> => {
  const { items } = await client.list<Pod>('/api/v1/namespaces/kube-system/pods', {
    labelSelector: `${label}=coredns`,
  })
  return items.filter((pod) => !isPodTerminating(pod))
}

export const removeStandIns = (ctx: StepContext): Promise<void> =>
  queryApiServer(ctx, async (client) => {
    for (const pod of await listStandIns(client)) await client.delete(getPodPath(pod))
  })

/** Returns the reason if the pod is refused, or does not become ready. */
export const startStandIn = async (ctx: StepContext, pod: Pod): Promise<string | undefined> => {
  const findOrCreate = (): Promise<Pod> =>
    queryApiServer(
      ctx,
      async (client) => (await client.find<Pod>(getPodPath(pod))) ?? (await client.create(pod)),
    )

  let live = pod
  const hasResult = async (): Promise<true | undefined> => {
    live = await findOrCreate()
    return isReady(live) || isFinished(live) || undefined
  }

  try {
    const { signal, clock }: ApiAccess = ctx
    const waitsFor = 'a temporary CoreDNS pod to become ready'
    const options = { waitsFor, everyMs: 300, withinMs: startTimeoutMs, signal, clock }
    await until(options, hasResult, () => true)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    return `a temporary pod cannot be created: ${describeError(error)}`
  }

  if (isReady(live)) return undefined
  return `a temporary pod ${diagnosePod(live)?.reason ?? 'does not become ready'}`
}
