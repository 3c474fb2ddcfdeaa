import type { CallOptions } from '../../client/http.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import { fullKindOf, isReady } from '../../client/kubernetes-object.js'
import { type RecordPlace, readRecord } from '../../client/kubernetes-record.js'
import { chartObjects } from '../../config/manifest.js'
import type { Cluster } from '../../model/cluster.js'
import { missingObjects } from '../../observe/api-work.js'
import { findRelease } from './client.js'
import { addonLabel } from './render/built-in.js'
import { addonDefaults } from './settings.js'

type Client = Pick<KubernetesClient, 'list'>

interface Condition {
  type?: string
  status?: string
  message?: string
}

interface Spec {
  replicas?: number
  paused?: boolean
  suspend?: boolean
  selector?: { matchLabels?: Record<string, string> }
  updateStrategy?: { type?: string; rollingUpdate?: { partition?: number } }
}

type Status = { conditions?: Condition[] } & Partial<
  Record<
    | 'observedGeneration'
    | 'replicas'
    | 'readyReplicas'
    | 'updatedReplicas'
    | 'desiredNumberScheduled'
    | 'updatedNumberScheduled'
    | 'numberReady',
    number
  >
>

const conditions: Readonly<Record<string, string>> = {
  'CustomResourceDefinition.apiextensions.k8s.io': 'Established',
  'APIService.apiregistration.k8s.io': 'Available',
  Job: 'Complete',
}

const workloads = ['Deployment', 'StatefulSet', 'DaemonSet']

export const addonRecord = (name: 'built-in' | 'manifests' | 'charts'): RecordPlace => ({
  namespace: 'kube-system',
  name: `quorate-addons-${name}`,
})

/** Jobs and pods end, and Kubernetes may then delete them. */
export const endsByItself = (object: KubernetesObject): boolean =>
  ['Job', 'Pod'].includes(fullKindOf(object))

/**
 * Those of these declared objects that somebody has deleted. A record also has entries of quorate
 * that are no objects.
 */
export const deletedOf = (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  call?: CallOptions,
): Promise<string[]> =>
  missingObjects(
    client,
    objects.filter((object) => !endsByItself(object) && object.apiVersion !== 'quorate.dev/v1'),
    call,
  )

export const hasCondition = ({ status }: KubernetesObject, type: string): boolean =>
  (status as Status | undefined)?.conditions?.some(
    (found) => found.type === type && found.status === 'True',
  ) === true

/**
 * The message of the last event of an object with this reason. By default, the API server keeps
 * events for an hour.
 */
export const lastEvent = async (
  client: Client,
  { metadata }: KubernetesObject,
  reason: string,
  call?: CallOptions,
): Promise<string | undefined> => {
  const fieldSelector = `involvedObject.uid=${metadata.uid},reason=${reason}`
  const path = `/api/v1/namespaces/${metadata.namespace ?? addonDefaults.namespace}/events`
  return (await client.list<{ message?: string }>(path, { ...call, fieldSelector })).items.at(-1)
    ?.message
}

/**
 * Why an object does not work yet, by the rules of `kubectl rollout status`. Undefined if it does,
 * and for kinds without such a state.
 */
export const unreadyReason = (object: KubernetesObject): string | undefined => {
  const [spec, status] = [(object.spec ?? {}) as Spec, (object.status ?? {}) as Status]
  const condition = (type: string): Condition | undefined =>
    status.conditions?.find((found) => found.type === type)

  const awaited = conditions[fullKindOf(object)]
  if (awaited && !spec.suspend && condition(awaited)?.status !== 'True') {
    return (condition('Failed') ?? condition(awaited))?.message ?? `not ${awaited}`
  }
  if (object.apiVersion !== 'apps/v1' || !workloads.includes(object.kind)) return undefined
  if ((status.observedGeneration ?? 0) < Number(object.metadata.generation)) {
    return 'its controller has not seen it yet'
  }

  const [desired = 0, updated = 0, ready = 0] =
    object.kind === 'DaemonSet'
      ? [status.desiredNumberScheduled, status.updatedNumberScheduled, status.numberReady]
      : [spec.replicas, status.updatedReplicas, status.readyReplicas]
  if (ready < desired) return `${ready} of ${desired} pods are ready`

  const isManual =
    spec.paused ||
    spec.updateStrategy?.type === 'OnDelete' ||
    spec.updateStrategy?.rollingUpdate?.partition

  return !isManual && updated < Math.max(desired, status.replicas ?? 0)
    ? 'previous pods are not replaced yet'
    : undefined
}

interface ContainerStatus {
  state?: { waiting?: { reason?: string } }
}

interface Pod extends KubernetesObject {
  status?: {
    conditions?: Condition[]
    containerStatuses?: ContainerStatus[]
    initContainerStatuses?: ContainerStatus[]
  }
}

/** What keeps the pods of a workload from running. */
const causeOf = async (
  client: Client,
  object: KubernetesObject,
  call: CallOptions,
): Promise<string | undefined> => {
  const refusal = (object.status as Status | undefined)?.conditions?.find(
    ({ type }) => type === 'ReplicaFailure',
  )
  const labels = Object.entries((object.spec as Spec | undefined)?.selector?.matchLabels ?? {})
  if (refusal || labels.length === 0) return refusal?.message

  const labelSelector = labels.map((pair) => pair.join('=')).join()
  const { items } = await client.list<Pod>(`/api/v1/namespaces/${object.metadata.namespace}/pods`, {
    ...call,
    labelSelector,
  })
  const { metadata, status } = items.find((pod) => !isReady(pod)) ?? {}
  const waiting = [
    ...(status?.initContainerStatuses ?? []),
    ...(status?.containerStatuses ?? []),
  ].find(({ state }) => state?.waiting)

  const cause =
    waiting?.state?.waiting?.reason ??
    status?.conditions?.find((found) => found.status === 'False')?.message

  // Only a Deployment has a condition for pods that cannot be created.
  return cause ? `${metadata?.name}: ${cause}` : lastEvent(client, object, 'FailedCreate', call)
}

/** One line for each of these objects that is not ready. */
export const describeUnready = async (
  client: Client,
  objects: readonly KubernetesObject[],
  call: CallOptions = {},
): Promise<string[]> => {
  const lines: string[] = []
  for (const object of objects) {
    const reason = unreadyReason(object)
    if (!reason) continue

    const { name, namespace } = object.metadata
    const cause = await causeOf(client, object, call)
    lines.push(
      `${object.kind} ${namespace ? `${namespace}/` : ''}${name}: ${reason}${cause ? ` (${cause})` : ''}`,
    )
  }

  return lines
}

const listWorkloads = async (
  client: Client,
  scope: string,
  labelSelector: string,
  call: CallOptions,
): Promise<KubernetesObject[]> => {
  const lists = workloads.map(async (kind) => {
    const { items } = await client.list(`/apis/apps/v1${scope}/${kind.toLowerCase()}s`, {
      ...call,
      labelSelector,
    })

    return items.map((item) => ({ ...item, apiVersion: 'apps/v1', kind }))
  })

  return (await Promise.all(lists)).flat()
}

/** The workloads of a release in its own namespace that are not ready. */
export const unreadyOfRelease = async (
  client: Client,
  { name, namespace }: { name: string; namespace: string },
  call: CallOptions = {},
): Promise<string[]> => {
  const found = await listWorkloads(
    client,
    `/namespaces/${namespace}`,
    'app.kubernetes.io/managed-by=Helm',
    call,
  )

  const own = found.filter(
    ({ metadata }) => metadata.annotations?.['meta.helm.sh/release-name'] === name,
  )
  return describeUnready(client, own, call)
}

/** What is wrong with the add-ons of a cluster. */
export const unreadyAddons = async (
  client: KubernetesClient,
  { addons }: Cluster,
  call: CallOptions,
): Promise<string[]> => {
  const missing = async (objects: readonly KubernetesObject[]): Promise<string[]> =>
    (await deletedOf(client, objects, call)).map((name) => `${name}: missing`)

  const charts = (addons?.charts ?? []).map(
    async ({ name, namespace = addonDefaults.namespace }) => {
      const [last] = await findRelease(client, { name, namespace }, call)
      if (last?.status !== 'deployed') {
        return [`release ${namespace}/${name}: ${last?.status ?? 'not installed'}`]
      }

      return [
        ...(await missing(chartObjects(last.manifest, namespace))),
        ...(await unreadyOfRelease(client, { name, namespace }, call)),
      ]
    },
  )

  const others = listWorkloads(client, '', addonLabel, call).then((found) =>
    describeUnready(client, found, call),
  )
  const deleted = readRecord(client, addonRecord('manifests'), call).then((record) =>
    missing([...record.values()]),
  )

  return (await Promise.all([deleted, others, ...charts])).flat()
}
