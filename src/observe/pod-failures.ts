// Reads the evidence that drain/stuck-pods.ts needs about the pods of a workload. Changes nothing.

import { toPlainLine } from '../base/plain-line.js'
import type { CallOptions } from '../client/http-message.js'
import type { Controller } from '../client/kubernetes-controller.js'
import type { KubernetesEvent } from '../client/kubernetes-event.js'
import type { Node } from '../client/kubernetes-node.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getControllerRef, isFinished, type Pod } from '../client/kubernetes-pod.js'
import type { NodeClient } from '../drain/access.js'
import { selectUnsettledPods } from '../drain/pod-lookup.js'
import { findMissingReference } from '../drain/pod-references.js'
import { hasCurrentTemplate } from '../drain/revisions.js'
import {
  diagnoseFailedCreate,
  diagnoseFailedReplicas,
  diagnosePod,
  type PodFailure,
  type PodSurroundings,
} from '../drain/stuck-pods.js'
import { ViewClient } from '../drain/view/view-client.js'
import { dryRunCreate, isPolicyRejection } from './restrictions.js'

/** Limits the requests for a workload with many pending pods. */
const maxEventQueries = 5

const usualSetupMs = 10_000
const eventIntervalMs = 5000

/** Lists the events of an object, the latest last. */
const listEvents = async (
  client: NodeClient,
  { metadata }: KubernetesObject,
  call?: CallOptions,
): Promise<KubernetesEvent[]> => {
  const path = `/api/v1/namespaces/${metadata.namespace}/events`
  const fieldSelector = `involvedObject.uid=${metadata.uid}`
  const { items } = await client.list<KubernetesEvent>(path, { ...call, fieldSelector })

  return items.toSorted((a, b) => (a.lastTimestamp ?? '').localeCompare(b.lastTimestamp ?? ''))
}

/** The message of an object's latest event, if that is a warning. */
export const readLastWarning = async (
  client: NodeClient,
  object: KubernetesObject,
  call?: CallOptions,
): Promise<string | undefined> => {
  const { type, message } = (await listEvents(client, object, call)).at(-1) ?? {}
  return type === 'Warning' && message ? toPlainLine(message) : undefined
}

/** Only events report a failed mount or sandbox. Any later event shows that the pod got further. */
const readSetupErrors = async (client: NodeClient, pod: Pod): Promise<PodSurroundings> => {
  const { reason, message } = (await listEvents(client, pod)).at(-1) ?? {}
  if (reason === 'FailedCreatePodSandBox') return { sandboxError: message }
  if (reason !== 'FailedMount') return {}

  const { namespace = 'default' } = pod.metadata
  return { mountError: await findMissingReference(client, namespace, pod) }
}

const recentSetupErrors = new WeakMap<Pod, { errors: PodSurroundings; atMs: number }>()

/**
 * For the polls of many drains, whose pods come from the view. The API server reads all events of
 * the namespace for each query, and most pods have started before their events would matter.
 */
const readRecentSetupErrors = async (client: NodeClient, pod: Pod): Promise<PodSurroundings> => {
  const ageMs = Date.now() - Date.parse(pod.metadata.creationTimestamp ?? '')
  if (ageMs >= 0 && ageMs < usualSetupMs) return {}

  const recent = recentSetupErrors.get(pod)
  if (recent && performance.now() - recent.atMs < eventIntervalMs) return recent.errors

  const errors = await readSetupErrors(client, pod)
  recentSetupErrors.set(pod, { errors, atMs: performance.now() })
  return errors
}

const readSetupErrorsOfPending = async (
  client: NodeClient,
  pods: readonly Pod[],
): Promise<Map<Pod, PodSurroundings>> => {
  const pendingPods = pods.filter(
    ({ spec, status }) => spec?.nodeName && status?.phase === 'Pending',
  )

  const read = client instanceof ViewClient ? readRecentSetupErrors : readSetupErrors
  const setupErrors = new Map<Pod, PodSurroundings>()
  for (const pod of pendingPods.slice(0, maxEventQueries)) {
    setupErrors.set(pod, await read(client, pod))
  }

  return setupErrors
}

const readSurroundings = async (client: NodeClient): Promise<PodSurroundings> => {
  const [pods, nodes] = await Promise.all([
    client.list<Pod>('/api/v1/pods'),
    client.list<Node>('/api/v1/nodes'),
  ])

  // By its status, a pod that lacks a Secret is starting, and others would wait for it.
  const unsettledPods = selectUnsettledPods(pods.items)
  const setupErrors = await readSetupErrorsOfPending(client, unsettledPods)
  return {
    pods: unsettledPods.filter((pod) => !setupErrors.get(pod)?.mountError),
    nodes: nodes.items,
  }
}

/** Why these pods are not ready. Lists the whole cluster only if a failure may be final. */
export const readPodFailures = async (
  client: NodeClient,
  pods: readonly Pod[],
): Promise<PodFailure[]> => {
  const setupErrors = await readSetupErrorsOfPending(client, pods)

  const diagnoseAll = (surroundings: PodSurroundings): PodFailure[] =>
    pods.flatMap((pod) => diagnosePod(pod, { ...surroundings, ...setupErrors.get(pod) }) ?? [])

  const failures = diagnoseAll({})
  const mayBeFinal = failures.some(({ finalAfterMs, crashes }) => finalAfterMs ?? crashes)
  return mayBeFinal ? diagnoseAll(await readSurroundings(client)) : failures
}

const selectByLabels = ({ spec }: Controller): { labelSelector: string } => {
  const labels = Object.entries(spec?.selector?.matchLabels ?? {})
  return { labelSelector: labels.map((pair) => pair.join('=')).join() }
}

const isControlledBy = (object: KubernetesObject, owner: KubernetesObject): boolean => {
  const controller = getControllerRef(object)
  return controller?.name === owner.metadata.name
}

const findCurrentReplicaSet = async (
  client: NodeClient,
  deployment: Controller,
): Promise<KubernetesObject | undefined> => {
  const getRevision = ({ metadata }: KubernetesObject): string | undefined =>
    metadata.annotations?.['deployment.kubernetes.io/revision']

  const path = `/apis/apps/v1/namespaces/${deployment.metadata.namespace}/replicasets`
  const { items } = await client.list(path, selectByLabels(deployment))
  return items.find(
    (item) => isControlledBy(item, deployment) && getRevision(item) === getRevision(deployment),
  )
}

/** Leaves out the pods of previous templates, because the rollout may be what repairs them. */
const listCurrentPods = async (client: NodeClient, workload: Controller): Promise<Pod[]> => {
  const { kind, metadata, status } = workload
  if (kind !== 'Job' && status?.observedGeneration !== metadata.generation) return []

  const owner = kind === 'Deployment' ? await findCurrentReplicaSet(client, workload) : workload
  if (!owner) return []

  const path = `/api/v1/namespaces/${metadata.namespace}/pods`
  const { items } = await client.list<Pod>(path, selectByLabels(workload))
  return items.filter((pod) => isControlledBy(pod, owner) && hasCurrentTemplate(workload, pod))
}

/** Only a Deployment reports it in a condition. */
const hasFailedToCreate = async (client: NodeClient, workload: Controller): Promise<boolean> => {
  if (workload.kind === 'Deployment') {
    return workload.status?.conditions?.some(({ type }) => type === 'ReplicaFailure') === true
  }

  return (await listEvents(client, workload)).at(-1)?.reason === 'FailedCreate'
}

/** The controller's report may predate a fix, so a dry run confirms it. */
const findCreationFailure = async (
  client: NodeClient,
  workload: Controller,
): Promise<PodFailure | undefined> => {
  const { template, volumeClaimTemplates = [] } = workload.spec ?? {}
  if (!template || !(await hasFailedToCreate(client, workload))) return undefined

  const claims = volumeClaimTemplates.map(({ metadata: { name } }) => ({
    name,
    persistentVolumeClaim: { claimName: name },
  }))
  const pod = {
    metadata: { ...template.metadata, generateName: `${workload.metadata.name}-` },
    spec: { ...template.spec, volumes: [...(template.spec?.volumes ?? []), ...claims] },
  }

  const path = `/api/v1/namespaces/${workload.metadata.namespace}/pods`
  const rejection = await dryRunCreate(client, path, pod, { deadlineMs: 15_000 })
  if (!rejection) return undefined

  const { items: pods } = await client.list<Pod>(path)
  const isRefusedByPolicy =
    isPolicyRejection(rejection) && !rejection.text.includes('exceeded quota')

  return { ...diagnoseFailedCreate(workload, rejection.text, { pods }), isRefusedByPolicy }
}

/** Why the pods of a live workload are not ready. Empty for an object of another kind. */
export const readWorkloadFailures = async (
  client: NodeClient,
  object: KubernetesObject,
): Promise<PodFailure[]> => {
  const workload: Controller = object
  if (!/^(apps|batch)\//.test(workload.apiVersion) || !workload.spec?.template) return []

  const pods = await listCurrentPods(client, workload)
  const failures = await readPodFailures(
    client,
    pods.filter((pod) => !isFinished(pod)),
  )
  const creationFailure = await findCreationFailure(client, workload)
  if (creationFailure) failures.push(creationFailure)

  // A Job has its own limit for failed attempts.
  if (workload.kind === 'Job') return failures.filter(({ kind }) => kind !== 'crash-loop')

  const replicaFailure = diagnoseFailedReplicas(pods)
  return replicaFailure ? [...failures, replicaFailure] : failures
}

/** Like `readWorkloadFailures`, for the workload at an API path. Empty if there is none. */
export const readFailuresAt = async (client: NodeClient, path: string): Promise<PodFailure[]> => {
  const workload = await client.find<KubernetesObject>(path)
  return workload ? readWorkloadFailures(client, workload) : []
}
