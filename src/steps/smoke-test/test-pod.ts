// The temporary pod with which a node's smoke test verifies that new pods start and can connect.

import { describeError } from '../../base/describe-error.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import { ApiError } from '../../client/kubernetes-error.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { queryApiServer } from '../../drain/access.js'
import { isFinished, type Pod } from '../../drain/pods.js'
import { findLastEventMessage } from '../../features/addons/observe.js'
import { toPodFacts } from '../../observe/objects.js'
import { queryProbes } from '../../observe/probes.js'
import { isPolicyRejection } from '../../observe/restrictions.js'
import { probeNamespace, probePodSpec } from '../../render/probe.js'
import type { StepContext } from '../context.js'

/** Failure messages, by a key that stays the same from one poll to the next. */
export type TestPodFailures = ReadonlyMap<string, string>

/**
 * The keys of the failures after which nothing else about a pod is known. Other keys are the
 * targets that it does not reach.
 */
export const podFailureKeys = {
  refused: 'refused',
  noRoom: 'no room',
  notStarted: 'not started',
} as const

/**
 * The test pod fits on any node. If quorate is killed, the pod terminates by itself, so that it
 * does not block a drain.
 */
const buildManifest = ({ cluster }: StepContext, machine: string): KubernetesObject => {
  const { containers, ...spec } = probePodSpec(cluster) as { containers: object[] }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `trial-${machine}`, namespace: probeNamespace },
    spec: {
      ...spec,
      nodeName: machine,
      affinity: undefined,
      tolerations: [{ operator: 'Exists' }],
      activeDeadlineSeconds: 180,
      containers: containers.map((container) => ({
        ...container,
        resources: undefined,
        lifecycle: undefined,
      })),
    },
  }
}

export interface TestPod {
  /** Starts the pod unless it runs, and tests its connections. */
  poll(): Promise<TestPodFailures>
  remove(): Promise<void>
}

/** Reports why the pod is not ready, or else the targets that it does not reach. */
const inspectPod = async (
  ctx: StepContext,
  client: KubernetesClient,
  pod: Pod,
): Promise<TestPodFailures> => {
  const facts = toPodFacts(pod)

  if (!facts.ready || !facts.ip) {
    const { reason, message } = (pod.status ?? {}) as { reason?: string; message?: string }
    const event = await findLastEventMessage(client, pod, 'FailedCreatePodSandBox')
    const key = reason === 'OutOfpods' ? podFailureKeys.noRoom : podFailureKeys.notStarted
    const cause = message ?? event ?? facts.reason ?? facts.phase

    return new Map([[key, `a new pod does not start: ${cause}`]])
  }

  const results = await queryProbes(client, ctx.cluster, { deadlineMs: 8000 }, facts)
  const failures = new Map<string, string>()
  for (const { ok, target, detail } of results) {
    if (!ok) failures.set(target, `a new pod does not reach ${target}: ${detail}`)
  }

  return failures
}

const toCreationFailure = (error: unknown): TestPodFailures => {
  const isRefused = error instanceof ApiError && isPolicyRejection(error)
  const key = isRefused ? podFailureKeys.refused : podFailureKeys.notStarted
  const cause = error instanceof ApiError ? error.text : describeError(error)

  return new Map([[key, `a new pod cannot be created: ${cause}`]])
}

/** A test pod on one node. Pods that started before a change say nothing about its effect. */
export const createTestPod = (ctx: StepContext, machine: string): TestPod => {
  const manifest = buildManifest(ctx, machine)
  const path = `/api/v1/namespaces/${probeNamespace}/pods/${manifest.metadata.name}`
  let isStarted = false

  const poll = (): Promise<TestPodFailures> =>
    queryApiServer(ctx, async (client): Promise<TestPodFailures> => {
      if (!isStarted) await client.delete(path, { graceMs: 0 })
      const pod = (await client.find<Pod>(path)) ?? ((await client.create(manifest)) as Pod)
      // The next poll replaces a pod that has terminated.
      isStarted = !isFinished(pod)

      return inspectPod(ctx, client, pod)
    }).catch((error: unknown) => {
      ctx.signal?.throwIfAborted()
      return toCreationFailure(error)
    })

  const remove = async (): Promise<void> => {
    const { signal: _, ...uncancellableCtx } = ctx

    try {
      await queryApiServer(uncancellableCtx, (client) => client.delete(path, { graceMs: 0 }))
    } catch (error) {
      const text = `the pod ${probeNamespace}/${manifest.metadata.name} is left: ${describeError(error)}`
      ctx.emit({ type: 'note', level: 'warning', text, machine })
    }
  }

  return { poll, remove }
}
