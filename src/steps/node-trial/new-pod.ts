import { describeError } from '../../base/reason.js'
import { ApiError } from '../../client/kubernetes-error.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { queryApiServer } from '../../drain/access.js'
import { isFinished, type Pod } from '../../drain/pods.js'
import { lastEvent } from '../../features/addons/observe.js'
import { podFactsOf } from '../../observe/objects.js'
import { queryProbes } from '../../observe/probes.js'
import { isByPolicy } from '../../observe/restrictions.js'
import { probeNamespace, probePodSpec } from '../../render/probe.js'
import type { StepContext } from '../context.js'

/** What does not work, in words, by a key that stays the same from one look to the next. */
export type Failures = ReadonlyMap<string, string>

/**
 * The keys of the failures after which nothing else about a pod is known. Other keys are the
 * targets that it does not reach.
 */
export const podFailures = {
  refused: 'refused',
  noRoom: 'no room',
  notStarted: 'not started',
} as const

/**
 * It fits on any node. If quorate is killed, it ends by itself, and then keeps no node from being
 * drained.
 */
const podFor = ({ cluster }: StepContext, machine: string): KubernetesObject => {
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

export interface NewPod {
  /** Starts the pod unless it runs, and tests its connections. */
  look(): Promise<Failures>
  remove(): Promise<void>
}

/** A test pod on one node. Pods that were started before a change prove nothing about it. */
export const newPod = (ctx: StepContext, machine: string): NewPod => {
  const desired = podFor(ctx, machine)
  const path = `/api/v1/namespaces/${probeNamespace}/pods/${desired.metadata.name}`
  let isStarted = false

  const look = (): Promise<Failures> =>
    queryApiServer(ctx, async (client): Promise<Failures> => {
      if (!isStarted) await client.delete(path, { graceMs: 0 })
      const pod = (await client.find<Pod>(path)) ?? ((await client.create(desired)) as Pod)
      isStarted = true

      const { reason, message } = (pod.status ?? {}) as { reason?: string; message?: string }
      const facts = podFactsOf(pod)
      if (isFinished(pod)) isStarted = false

      if (!facts.ready || !facts.ip) {
        const event = await lastEvent(client, pod, 'FailedCreatePodSandBox')
        const key = reason === 'OutOfpods' ? podFailures.noRoom : podFailures.notStarted
        return new Map([
          [key, `a new pod does not start: ${message ?? event ?? facts.reason ?? facts.phase}`],
        ])
      }

      const failed = (await queryProbes(client, ctx.cluster, { deadlineMs: 8000 }, facts)).filter(
        ({ ok }) => !ok,
      )

      return new Map(
        failed.map(({ target, detail }) => [
          target,
          `a new pod does not reach ${target}: ${detail}`,
        ]),
      )
    }).catch((error: unknown) => {
      ctx.signal?.throwIfAborted()
      const key =
        error instanceof ApiError && isByPolicy(error)
          ? podFailures.refused
          : podFailures.notStarted

      return new Map([
        [
          key,
          `a new pod cannot be created: ${error instanceof ApiError ? error.text : describeError(error)}`,
        ],
      ])
    })

  const remove = async (): Promise<void> => {
    const { signal: _, ...anyway } = ctx
    await queryApiServer(anyway, (client) => client.delete(path, { graceMs: 0 })).catch(
      (error: unknown) =>
        ctx.emit({
          type: 'note',
          level: 'warning',
          text: `the pod ${probeNamespace}/${desired.metadata.name} is left: ${describeError(error)}`,
          machine,
        }),
    )
  }

  return { look, remove }
}
