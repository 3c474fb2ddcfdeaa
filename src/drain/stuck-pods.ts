// Explains why a pod is not ready, and decides whether waiting for it can still help.

import { type Clock, realClock } from '../base/clock.js'
import { isReady, type KubernetesObject } from '../client/kubernetes-object.js'
import { isPodTerminating, type Pod, podName } from './pods.js'

export type PodFailureKind =
  | 'not-created'
  | 'unschedulable'
  | 'failed'
  | 'sandbox'
  | 'image'
  | 'container-config'
  | 'crash-loop'
  | 'starting'
  | 'terminating'

interface Diagnosis {
  kind: PodFailureKind
  /** Follows the subject: `cannot be scheduled: 0/3 nodes are available`. */
  reason: string
  /** The failure is final once it has lasted this long. Undefined while it may end by itself. */
  finalAfterMs?: number | undefined
  /** How often the container has exited, in a crash loop. */
  crashes?: number
}

export interface PodFailure extends Diagnosis {
  /** `pod shop/web-1 on w1`, or the workload whose pod cannot be created. */
  subject: string
  pod?: Pod
}

export interface PodSurroundings {
  /** Other pods of the cluster. One that terminates may make room. */
  pods?: readonly Pod[]
  /** The message of the pod's last FailedCreatePodSandBox event. */
  sandboxError?: string | undefined
}

interface ContainerState {
  running?: object
  waiting?: { reason?: string; message?: string }
  terminated?: { reason?: string; exitCode?: number }
}

interface ContainerStatus {
  name: string
  image?: string
  ready?: boolean
  restartCount?: number
  state?: ContainerState
  lastState?: ContainerState
}

interface PodStatus {
  phase?: string
  reason?: string
  message?: string
  nominatedNodeName?: string
  conditions?: { type: string; status: string; reason?: string; message?: string }[]
  initContainerStatuses?: ContainerStatus[]
  containerStatuses?: ContainerStatus[]
}

/** The kubelet and the scheduler both try again within this time. */
const confirmationMs = 15_000

/** For failures that also occur while something else starts, such as a registry or a CNI plugin. */
const longConfirmationMs = 25_000

/** Fewer crashes are common while a dependency starts. */
const crashLoopThreshold = 4

const imageReasons = /^(ErrImagePull|ImagePullBackOff|ErrImageNeverPull|InvalidImageName)$/
const refusedPull = /not found|unauthorized|forbidden|denied|no match for platform|x509/i
const interruptedPull =
  /timeout|deadline exceeded|canceled|QPS|too ?many ?requests|reset by peer|\bEOF\b|\b50\d [A-Z]/i

const getStatus = (pod: Pod): PodStatus => pod.status ?? {}

const diagnoseScheduling = (pod: Pod, { pods = [] }: PodSurroundings): Diagnosis => {
  const { conditions = [], nominatedNodeName } = getStatus(pod)
  const { reason, message = '' } = conditions.find(({ type }) => type === 'PodScheduled') ?? {}
  if (reason !== 'Unschedulable') return { kind: 'starting', reason: 'is not scheduled yet' }

  const mayGetRoom = nominatedNodeName !== undefined || pods.some(isPodTerminating)
  const isTemporary = /node\.kubernetes\.io\/not-ready|unbound immediate/.test(message)
  return {
    kind: 'unschedulable',
    reason: `cannot be scheduled: ${message.replace(/\.? (no new claims|preemption:).*/, '')}`,
    finalAfterMs: mayGetRoom || isTemporary ? undefined : confirmationMs,
  }
}

const diagnosePull = ({ image, state }: ContainerStatus): Diagnosis => {
  const { reason, message = '' } = state?.waiting ?? {}
  const cause = message.split(': ').slice(-2).join(': ') || reason
  const diagnosis: Diagnosis = { kind: 'image', reason: `cannot pull the image ${image}: ${cause}` }
  if (interruptedPull.test(message)) return diagnosis

  const finalAfterMs = refusedPull.test(message) ? confirmationMs : longConfirmationMs
  return { ...diagnosis, finalAfterMs }
}

const diagnoseContainer = (container: ContainerStatus): Diagnosis | undefined => {
  const { name, ready, restartCount = 0, state = {}, lastState = {} } = container
  if (ready) return undefined

  const { reason = '', message = reason } = state.waiting ?? {}
  if (imageReasons.test(reason)) return diagnosePull(container)
  if (reason === 'CreateContainerConfigError') {
    return {
      kind: 'container-config',
      reason: `cannot create its container ${name}: ${message}`,
      finalAfterMs: longConfirmationMs,
    }
  }

  const exit = state.terminated ?? lastState.terminated
  if (!exit) return undefined

  const crashes = state.running ? restartCount : restartCount + 1
  const isLooping = !state.running && crashes >= crashLoopThreshold
  return {
    kind: 'crash-loop',
    reason: `crashes: its container ${name} exited with code ${exit.exitCode} (${exit.reason})`,
    finalAfterMs: isLooping ? confirmationMs : undefined,
    crashes,
  }
}

const diagnose = (pod: Pod, surroundings: PodSurroundings): Diagnosis | undefined => {
  const status = getStatus(pod)
  if (isPodTerminating(pod)) return { kind: 'terminating', reason: 'is terminating' }
  if (isReady(pod) || status.phase === 'Succeeded') return undefined
  if (status.phase === 'Failed') {
    const cause = status.message ?? status.reason ?? 'a container exited with an error'
    return { kind: 'failed', reason: `has failed: ${cause}`, finalAfterMs: confirmationMs }
  }
  if (!pod.spec?.nodeName) return diagnoseScheduling(pod, surroundings)

  const containers = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])]
  const failures = containers.flatMap((container) => diagnoseContainer(container) ?? [])
  const failure = failures.find(({ finalAfterMs }) => finalAfterMs) ?? failures[0]
  if (failure) return failure

  const sandbox = status.conditions?.find(({ type }) => type === 'PodReadyToStartContainers')
  if (surroundings.sandboxError && sandbox?.status !== 'True') {
    const reason = `has no sandbox: ${surroundings.sandboxError}`
    return { kind: 'sandbox', reason, finalAfterMs: longConfirmationMs }
  }

  const reason = status.phase === 'Running' ? 'is running but not ready' : 'is starting'
  return { kind: 'starting', reason }
}

/** Why a pod is not ready. Undefined if it is ready or has succeeded. */
export const diagnosePod = (
  pod: Pod,
  surroundings: PodSurroundings = {},
): PodFailure | undefined => {
  const diagnosis = diagnose(pod, surroundings)
  const place = pod.spec?.nodeName ? ` on ${pod.spec.nodeName}` : ''
  return diagnosis && { ...diagnosis, subject: `pod ${podName(pod)}${place}`, pod }
}

/**
 * The failure of a workload whose controller cannot create a pod. `message` is that of its
 * ReplicaFailure condition or FailedCreate event.
 */
export const diagnoseFailedCreate = (
  { kind, metadata }: KubernetesObject,
  message: string,
  { pods = [] }: PodSurroundings = {},
): PodFailure => {
  const neighbours = pods.filter((pod) => pod.metadata.namespace === metadata.namespace)
  const mayGetQuota = message.includes('exceeded quota') && neighbours.some(isPodTerminating)
  const isRefused = /is forbidden|is invalid|denied (the )?request/.test(message)

  return {
    kind: 'not-created',
    subject: `${kind} ${metadata.namespace}/${metadata.name}`,
    reason: `cannot create a pod: ${message.replace(/^.*?pods "\S+" is forbidden: /, '')}`,
    finalAfterMs: isRefused && !mayGetQuota ? confirmationMs : undefined,
  }
}

export const describePodFailure = ({ subject, reason }: PodFailure): string =>
  `${subject} ${reason}`

/** Takes all current failures at each poll, and returns those that are final. */
export type StuckPodTracker = (failures: readonly PodFailure[]) => PodFailure[]

interface Sighting {
  sinceMs: number
  crashes: number | undefined
}

const getKey = ({ subject, pod, kind }: PodFailure): string =>
  `${subject} ${pod?.metadata.uid} ${kind}`

/** Creates the tracker for one wait. */
export const trackStuckPods = (clock: Clock = realClock): StuckPodTracker => {
  let sightings = new Map<string, Sighting>()

  const isFinal = (failure: PodFailure): boolean => {
    const first = sightings.get(getKey(failure))
    if (!first || failure.finalAfterMs === undefined) return false

    // Crashes from before the wait may have had a cause that is gone.
    if (failure.kind === 'crash-loop' && failure.crashes === first.crashes) return false

    return clock.nowMs() - first.sinceMs >= failure.finalAfterMs
  }

  return (failures) => {
    const previous = sightings
    sightings = new Map()

    for (const failure of failures) {
      // A crash loop continues while the container runs between two crashes.
      if (failure.finalAfterMs === undefined && failure.kind !== 'crash-loop') continue

      const key = getKey(failure)
      sightings.set(key, previous.get(key) ?? { sinceMs: clock.nowMs(), crashes: failure.crashes })
    }

    return failures.filter(isFinal)
  }
}
