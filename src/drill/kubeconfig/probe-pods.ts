// Without SSH, pods send the requests to Services. They run the same agent as the machines of other
// drills, and write its results to their logs.

import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import { until } from '../../base/until.js'
import { ApiError, type KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { isPodTerminating, type Pod } from '../../client/kubernetes-pod.js'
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

export interface ProbePods extends InClusterSampler {
  /**
   * Replaces the pods that are gone, or whose node is not in `present`, with pods on `candidates`.
   * Warns of those that do not run.
   */
  replaceLost(present: readonly string[], candidates: readonly string[]): Promise<void>
}

interface Sender {
  node: string
  path: string
  sampler: InClusterSampler
}

/** The user `nobody`, because the images of Debian would run as root. */
const defaultUser = 65_534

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
  runAsUser?: number,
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
          ...(runAsUser === undefined ? {} : { runAsUser }),
          readOnlyRootFilesystem: true,
        },
      },
    ],
  },
})

/** A controller creates the ServiceAccount shortly after its namespace. */
const lacksServiceAccount = (error: unknown): boolean =>
  error instanceof ApiError && /serviceaccount "default" not found/.test(error.text)

/** The statuses with which admission plugins, policies and webhooks reject an object. */
const isRejection = (error: unknown): boolean =>
  error instanceof ApiError && [400, 403, 422].includes(error.status)

const createPod = (
  pod: KubernetesObject,
  { client, signal }: ProbePodOptions,
): Promise<KubernetesObject> =>
  until(
    {
      waitsFor: `the probe pod ${pod.metadata.name}`,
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

/** Returns the path of the pod once its log can be read. Throws an Error with the reason. */
const waitForSamples = async (
  pod: KubernetesObject,
  { client, signal }: ProbePodOptions,
): Promise<string> => {
  const waitsFor = `the probe pod ${pod.metadata.name}`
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

/** Throws an Error with the reason. */
const startSender = async (
  name: string,
  node: string,
  queries: readonly NamedQuery[],
  options: ProbePodOptions,
): Promise<Sender> => {
  const pod = buildPod(name, node, queries, options, defaultUser)

  // Some clusters allow each namespace its own users, and assign one to a pod that names none.
  const rejection = await createPod(pod, options).then(
    () => undefined,
    (error: unknown) => {
      if (!isRejection(error) || lacksServiceAccount(error)) throw error
      return describeError(error)
    },
  )
  if (rejection) await createPod(buildPod(name, node, queries, options), options)

  const path = await waitForSamples(pod, options).catch((cause: unknown) => {
    if (!rejection) throw cause
    throw new Error(`${describeError(cause)}; with a user of its own: ${rejection}`, { cause })
  })
  const sampler = collectAgentResults([
    {
      machine: node,
      classes: queries,
      clock: new MachineClock(false, logRoundTripMs),
      read: (...args) => followPodLog(options.client, path, ...args),
    },
  ])

  return { node, path, sampler }
}

/** False if the API does not respond. */
const isPodGone = (client: KubernetesClient, path: string): Promise<boolean> =>
  client
    .find<Pod>(path)
    .then(
      (pod) => !pod || isPodTerminating(pod) || pod.status?.phase === 'Failed',
      fallBackTo(false),
    )

/**
 * Starts a pod on each node, and warns of those that do not run. They are removed with the other
 * objects of the drill. Throws probe-pods-failed if none runs.
 */
export const startProbePods = async (
  name: string,
  queries: readonly NamedQuery[],
  options: ProbePodOptions,
): Promise<ProbePods> => {
  const { client, warn, signal } = options
  const senders = new Set<Sender>()
  let podCount = 0

  /** Returns the reasons of those that fail. */
  const start = async (nodes: readonly string[]): Promise<string[]> => {
    const starts = nodes.map((node) => startSender(`${name}-${podCount++}`, node, queries, options))
    const failures: string[] = []

    for (const result of await Promise.allSettled(starts)) {
      if (result.status === 'fulfilled') senders.add(result.value)
      else failures.push(describeError(result.reason))
    }

    return failures
  }

  const warnOf = (failures: readonly string[]): void => {
    for (const failure of failures) warn(`one probe pod sends no requests: ${failure}`)
  }

  const stop = (): void => {
    for (const { sampler } of senders) sampler.stop()
  }

  const replaceLost: ProbePods['replaceLost'] = async (present, candidates) => {
    const previousCount = senders.size
    for (const sender of senders) {
      if (present.includes(sender.node) && !(await isPodGone(client, sender.path))) continue

      sender.sampler.stop()
      senders.delete(sender)
    }

    const unused = candidates.filter((node) => ![...senders].some((sender) => sender.node === node))
    const failures = await start(unused.slice(0, previousCount - senders.size))
    if (!signal.aborted) warnOf(failures)
  }

  const failures = await start(options.nodes)
  if (signal.aborted) stop()
  signal.throwIfAborted()
  if (senders.size === 0) {
    throw problemError('probe-pods-failed', { reason: failures[0] ?? 'no Linux node is ready' })
  }
  warnOf(failures)

  return {
    series: (fromMs, toMs) => [...senders].flatMap(({ sampler }) => sampler.series(fromMs, toMs)),
    forget: (beforeMs) => {
      for (const { sampler } of senders) sampler.forget(beforeMs)
    },
    listUnresponsive: () => [...senders].flatMap(({ sampler }) => sampler.listUnresponsive()),
    replaceLost,
    stop,
  }
}
