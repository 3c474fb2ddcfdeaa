// Finds add-on objects that are missing or not ready, and explains why. Changes nothing.

import type { CallOptions } from '../../client/http-message.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import type { Controller } from '../../client/kubernetes-controller.js'
import type { KubernetesEvent } from '../../client/kubernetes-event.js'
import { getQualifiedKind } from '../../client/kubernetes-object.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { type RecordLocation, readRecord } from '../../client/kubernetes-record.js'
import { parseChartObjects } from '../../config/manifest.js'
import { describePodFailure, diagnosePod } from '../../drain/stuck-pods.js'
import type { Cluster } from '../../model/cluster.js'
import type { Condition } from '../../model/kubernetes-object.js'
import { findMissingObjects } from '../../observe/api-health.js'
import type { FeaturePart } from '../../observe/parts.js'
import { findRelease } from './client.js'
import { addonLabel } from './render/built-in.js'
import { isEnforcer } from './render/network-policies.js'
import { isExemptionName } from './render/policy-exemptions.js'
import { addonDefaults } from './settings.js'

declare module '../../observe/live.js' {
  interface Live {
    /** The user's NetworkPolicies, as namespace/name. */
    networkPolicies?: string[]
  }
}

type Client = Pick<KubernetesClient, 'list'>

const readyConditionByKind: Readonly<Record<string, string>> = {
  'CustomResourceDefinition.apiextensions.k8s.io': 'Established',
  'APIService.apiregistration.k8s.io': 'Available',
  Job: 'Complete',
}

const workloadKinds = ['Deployment', 'StatefulSet', 'DaemonSet']

/** Locates the Secret in which quorate records what it last applied for a group of add-ons. */
export const addonRecord = (
  name: 'built-in' | 'manifests' | 'charts' | 'history',
): RecordLocation => ({
  namespace: 'kube-system',
  name: `quorate-addons-${name}`,
})

/** Kubernetes may delete a finished Job or pod, so a missing one is not an error. */
export const runsToCompletion = (object: KubernetesObject): boolean =>
  ['Job', 'Pod'].includes(getQualifiedKind(object))

/**
 * Names the declared objects that somebody has deleted. Skips quorate's own record entries, which
 * are not API objects.
 */
export const findDeletedAddonObjects = (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  call?: CallOptions,
): Promise<string[]> =>
  findMissingObjects(
    client,
    objects.filter((object) => !runsToCompletion(object) && object.apiVersion !== 'quorate.dev/v1'),
    call,
  )

export const hasCondition = ({ status }: Controller, type: string): boolean =>
  status?.conditions?.some(
    (condition) => condition.type === type && condition.status === 'True',
  ) === true

/**
 * The message of the last event of an object with this reason. By default, the API server keeps
 * events for an hour.
 */
export const findLastEventMessage = async (
  client: Client,
  { metadata }: KubernetesObject,
  reason: string,
  call?: CallOptions,
): Promise<string | undefined> => {
  const fieldSelector = `involvedObject.uid=${metadata.uid},reason=${reason}`
  const path = `/api/v1/namespaces/${metadata.namespace ?? addonDefaults.namespace}/events`
  const events = await client.list<KubernetesEvent>(path, { ...call, fieldSelector })
  return events.items.at(-1)?.message
}

/**
 * Why an object is not ready, by the rules of `kubectl rollout status`. Undefined if it is ready,
 * or if its kind has no readiness.
 */
export const getUnreadyReason = (object: Controller): string | undefined => {
  const spec = object.spec ?? {}
  const status = object.status ?? {}
  const findCondition = (type: string): Condition | undefined =>
    status.conditions?.find((condition) => condition.type === type)

  const readyType = readyConditionByKind[getQualifiedKind(object)]
  if (readyType && !spec.suspend && findCondition(readyType)?.status !== 'True') {
    return (findCondition('Failed') ?? findCondition(readyType))?.message ?? `not ${readyType}`
  }

  if (object.apiVersion !== 'apps/v1' || !workloadKinds.includes(object.kind)) return undefined
  if ((status.observedGeneration ?? 0) < Number(object.metadata.generation)) {
    return 'its controller has not seen it yet'
  }

  const isDaemonSet = object.kind === 'DaemonSet'
  const desired = (isDaemonSet ? status.desiredNumberScheduled : spec.replicas) ?? 0
  const updated = (isDaemonSet ? status.updatedNumberScheduled : status.updatedReplicas) ?? 0
  const ready = (isDaemonSet ? status.numberReady : status.readyReplicas) ?? 0
  if (ready < desired) return `${ready} of ${desired} pods are ready`

  const isManualRollout =
    spec.paused ||
    spec.updateStrategy?.type === 'OnDelete' ||
    spec.updateStrategy?.rollingUpdate?.partition

  return !isManualRollout && updated < Math.max(desired, status.replicas ?? 0)
    ? 'previous pods are not replaced yet'
    : undefined
}

/** What keeps the pods of a workload from running. */
const findPodFailure = async (
  client: Client,
  object: Controller,
  call: CallOptions,
): Promise<string | undefined> => {
  const replicaFailure = object.status?.conditions?.find(({ type }) => type === 'ReplicaFailure')
  const labels = Object.entries(object.spec?.selector?.matchLabels ?? {})
  if (replicaFailure || labels.length === 0) return replicaFailure?.message

  const labelSelector = labels.map((pair) => pair.join('=')).join()
  const { items } = await client.list<Pod>(`/api/v1/namespaces/${object.metadata.namespace}/pods`, {
    ...call,
    labelSelector,
  })
  const failures = items.flatMap((pod) => diagnosePod(pod) ?? [])
  const failure = failures.find(({ kind }) => kind !== 'terminating')

  // Only a Deployment reports uncreatable pods in a condition, so fall back to the events.
  return failure
    ? describePodFailure(failure)
    : findLastEventMessage(client, object, 'FailedCreate', call)
}

/** One line for each of these objects that is not ready. */
export const describeUnready = async (
  client: Client,
  objects: readonly KubernetesObject[],
  call: CallOptions = {},
): Promise<string[]> => {
  const lines: string[] = []
  for (const object of objects) {
    const reason = getUnreadyReason(object)
    if (!reason) continue

    const { name, namespace } = object.metadata
    const cause = await findPodFailure(client, object, call)
    const fullName = namespace ? `${namespace}/${name}` : name
    const detail = cause ? ` (${cause})` : ''
    lines.push(`${object.kind} ${fullName}: ${reason}${detail}`)
  }

  return lines
}

const listWorkloads = async (
  client: Client,
  scope: string,
  labelSelector: string,
  call: CallOptions,
): Promise<KubernetesObject[]> => {
  const lists = workloadKinds.map(async (kind) => {
    const { items } = await client.list(`/apis/apps/v1${scope}/${kind.toLowerCase()}s`, {
      ...call,
      labelSelector,
    })

    return items.map((item) => ({ ...item, apiVersion: 'apps/v1', kind }))
  })

  return (await Promise.all(lists)).flat()
}

/** Describes the unready workloads of a release. Only searches the release's namespace. */
export const describeUnreadyRelease = async (
  client: Client,
  { name, namespace }: { name: string; namespace: string },
  call: CallOptions = {},
): Promise<string[]> => {
  const helmWorkloads = await listWorkloads(
    client,
    `/namespaces/${namespace}`,
    'app.kubernetes.io/managed-by=Helm',
    call,
  )

  const releaseWorkloads = helmWorkloads.filter(
    ({ metadata }) => metadata.annotations?.['meta.helm.sh/release-name'] === name,
  )
  return describeUnready(client, releaseWorkloads, call)
}

/** One line for each missing object, unready workload and undeployed release of the add-ons. */
export const describeUnreadyAddons = async (
  client: KubernetesClient,
  { addons }: Cluster,
  call: CallOptions,
): Promise<string[]> => {
  const describeMissing = async (objects: readonly KubernetesObject[]): Promise<string[]> =>
    (await findDeletedAddonObjects(client, objects, call)).map((name) => `${name}: missing`)

  const chartLines = (addons?.charts ?? []).map(
    async ({ name, namespace = addonDefaults.namespace }) => {
      const [latest] = await findRelease(client, { name, namespace }, call)
      if (latest?.status !== 'deployed') {
        return [`release ${namespace}/${name}: ${latest?.status ?? 'not installed'}`]
      }

      return [
        ...(await describeMissing(parseChartObjects(latest.manifest, namespace))),
        ...(await describeUnreadyRelease(client, { name, namespace }, call)),
      ]
    },
  )

  const workloadLines = listWorkloads(client, '', addonLabel, call).then((objects) =>
    // The check of NetworkPolicies covers their enforcer, and skips the nodes that are down.
    describeUnready(
      client,
      objects.filter((object) => !isEnforcer(object)),
      call,
    ),
  )
  const missingLines = readRecord(client, addonRecord('manifests'), call).then((record) =>
    describeMissing([...record.values()]),
  )

  return (await Promise.all([missingLines, workloadLines, ...chartLines])).flat()
}

/** The metadata of all NetworkPolicies, except those that exempt quorate's own pods. */
export const listUserPolicies = async (
  client: Client,
  call: CallOptions = {},
): Promise<KubernetesObject[]> => {
  const path = '/apis/networking.k8s.io/v1/networkpolicies'
  const { items } = await client.list(path, { ...call, metadataOnly: true })
  return items.filter(({ metadata }) => !isExemptionName(metadata.name))
}

export const addonParts = {
  'network-policies': {
    collect: async ({ connections, deadlineMs, signal }) => {
      const policies = await connections.anyServer.request(
        (client, requestSignal) => listUserPolicies(client, { deadlineMs, signal: requestSignal }),
        signal,
      )

      return {
        networkPolicies: policies.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`),
      }
    },
    spacing: 5,
    watchEveryMs: 60_000,
  },
} satisfies Record<string, FeaturePart>
