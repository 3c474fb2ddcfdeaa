// Without SSH, pods send the requests to Services. They run the same agent as the machines of other
// drills, and write its results to their logs.

import { describeError } from '../../base/describe-error.js'
import { until } from '../../base/until.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { describePodFailure, diagnosePod, trackStuckPods } from '../../drain/stuck-pods.js'
import { problemError } from '../../model/problem.js'
import { restrictedSecurityContext, setLabel } from '../probes/clients/objects.js'
import { MachineClock } from '../probes/samplers/clock.js'
import { type NamedQuery, renderContainerCommand } from '../probes/samplers/in-cluster-script.js'
import { createLogReader, followPodLog } from '../probes/samplers/pod-log.js'
import { collectAgentResults, type InClusterSampler } from '../probes/samplers/request-agents.js'

export const defaultProbeImage = 'docker.io/library/debian:13-slim'

export interface ProbePodOptions {
  client: KubernetesClient
  namespace: string
  image: string
  nodes: readonly string[]
  warn(text: string): void
  signal: AbortSignal
}

const startTimeoutMs = 180_000
const serviceAccountTimeoutMs = 15_000

/** Ends the requests of a drill that was killed. */
const maxLifetimeSeconds = 86_400

/** The log is polled, so its times are known only to half of this. */
const logRoundTripMs = 200

const buildPod = (
  name: string,
  nodeName: string,
  queries: readonly NamedQuery[],
  { namespace, image }: ProbePodOptions,
): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name, namespace, labels: { [setLabel]: 'probes' } },
  spec: {
    // Without the scheduler, it cannot preempt another pod.
    nodeName,
    tolerations: [{ operator: 'Exists' }],
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    activeDeadlineSeconds: maxLifetimeSeconds,
    terminationGracePeriodSeconds: 1,
    containers: [
      {
        name: 'probe',
        image,
        imagePullPolicy: 'IfNotPresent',
        command: renderContainerCommand(queries),
        resources: {
          requests: { cpu: '10m', memory: '16Mi' },
          limits: { cpu: '1', memory: '64Mi' },
        },
        securityContext: {
          ...restrictedSecurityContext,
          runAsUser: 65_534,
          readOnlyRootFilesystem: true,
        },
      },
    ],
  },
})

/** A controller creates the ServiceAccount shortly after its namespace. */
const lacksServiceAccount = (error: unknown): boolean =>
  error instanceof ApiError && /serviceaccount "default" not found/.test(error.text)

/** Returns the path of the pod once its log can be read. Throws an Error with the reason. */
const startPod = async (
  pod: KubernetesObject,
  { client, signal }: ProbePodOptions,
): Promise<string> => {
  const waitsFor = `the probe pod ${pod.metadata.name}`
  await until(
    {
      waitsFor,
      everyMs: 500,
      withinMs: serviceAccountTimeoutMs,
      signal,
      isTransient: lacksServiceAccount,
    },
    () => client.create(pod),
    (error) => {
      throw error
    },
  )

  const path = await client.getObjectPath(pod)
  const findFinalFailures = trackStuckPods()
  let state = 'it has not started'

  const pollPod = async (): Promise<string | undefined> => {
    const failure = diagnosePod(await client.get<Pod>(path))
    if (!failure) {
      const lines = await createLogReader(client, path)(signal)
      return lines.some((line) => line.startsWith('s ')) ? path : undefined
    }

    // The agent depends on nothing, so its first crash is final.
    state = describePodFailure(failure)
    const hasFailed = failure.kind === 'failed' || Boolean(failure.crashes)
    if (hasFailed || findFinalFailures([failure]).length > 0) throw new Error(state)
    return undefined
  }

  return until(
    { waitsFor: () => `${waitsFor} (${state})`, everyMs: 1000, withinMs: startTimeoutMs, signal },
    pollPod,
    () => {
      throw new Error(state)
    },
  )
}

/**
 * Starts a pod on each node, and warns of those that do not run. They are removed with the other
 * objects of the drill. Throws probe-pods-failed if none runs.
 */
export const startProbePods = async (
  name: string,
  queries: readonly NamedQuery[],
  options: ProbePodOptions,
): Promise<InClusterSampler> => {
  const { client, nodes, warn, signal } = options
  const failures: string[] = []

  const starts = nodes.map(async (node, i) => {
    try {
      return [
        { node, path: await startPod(buildPod(`${name}-${i}`, node, queries, options), options) },
      ]
    } catch (error) {
      failures.push(describeError(error))
      return []
    }
  })

  const pods = (await Promise.all(starts)).flat()
  signal.throwIfAborted()
  if (pods.length === 0) {
    throw problemError('probe-pods-failed', { reason: failures[0] ?? 'no Linux node is ready' })
  }

  for (const failure of failures) warn(`one probe pod sends no requests: ${failure}`)

  return collectAgentResults(
    pods.map(({ node, path }) => ({
      machine: node,
      classes: queries,
      clock: new MachineClock(false, logRoundTripMs),
      read: (...args) => followPodLog(client, path, ...args),
    })),
  )
}
