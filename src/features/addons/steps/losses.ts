// Finds the data that deleting add-on objects would destroy, including through cascading deletion.
// Each such loss stops the deletion, unless the user passes --accept-loss.

import { mapWithConcurrency } from '../../../base/concurrency.js'
import { discardError } from '../../../base/trace.js'
import {
  ApiError,
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import type { Controller } from '../../../client/kubernetes-controller.js'
import type { ApiGroupList, ApiResourceList } from '../../../client/kubernetes-discovery.js'
import type { ApiService } from '../../../client/kubernetes-extension.js'
import { getApiGroupPath, type LiveObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import type { OwnerReference } from '../../../model/kubernetes-object.js'
import type { Loss } from '../../../model/plan.js'
import { combineProblems, problem } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { listForeignFields } from '../../../steps/edits/object-fields.js'
import { formatObjectName } from '../../../steps/edits/object-record.js'
import { isExemption } from '../render/policy-exemptions.js'
import { isReplaceable } from './kinds.js'

type Client = Pick<KubernetesClient, 'list' | 'get'>

/** Resources whose objects Kubernetes creates itself, or that only describe other objects. */
const derivedResources = ['events', 'endpoints', 'endpointslices', 'leases']
const inEveryNamespace = ['ConfigMap/kube-root-ca.crt', 'ServiceAccount/default']

type LostData = [loses: Loss['loses'], description: string]

const getOwnerReferences = ({ metadata }: KubernetesObject): OwnerReference[] =>
  metadata.ownerReferences ?? []

/** Ignores a 404, because another step can delete a CRD while its objects are listed. */
const ignoreNotFound = (error: unknown): undefined => {
  if (!(error instanceof ApiError && error.status === 404)) throw error
  discardError(error)
}

/**
 * The metadata of all objects in a namespace or in the cluster, and why some kinds could not be
 * listed.
 */
const listAllObjects = async (
  client: Client,
  namespace: string | undefined,
): Promise<{ inventory: KubernetesObject[]; failures: string[] }> => {
  const { groups } = await client.get<ApiGroupList>('/apis')
  const { items } = await client.list<LiveObject<ApiService>>(
    '/apis/apiregistration.k8s.io/v1/apiservices',
  )

  // Skip aggregated APIs, because they may be down.
  const nonAggregatedGroups = groups.filter(
    ({ name }) => !items.some(({ spec }) => spec.service && spec.group === name),
  )
  const objects = new Map<unknown, KubernetesObject>()
  const failures: string[] = []

  const listGroup = async (apiVersion: string): Promise<void> => {
    const group = getApiGroupPath(apiVersion)
    const resourceList = await client.get<ApiResourceList>(group).catch(ignoreNotFound)

    for (const { name, kind, namespaced, verbs } of resourceList?.resources ?? []) {
      if (namespace && !namespaced) continue
      if (!verbs.includes('list') || !verbs.includes('delete')) continue
      if (derivedResources.includes(name)) continue

      const scope = namespace ? `/namespaces/${namespace}` : ''
      const list = await client
        .list(`${group}${scope}/${name}`, { metadataOnly: true })
        .catch(ignoreNotFound)

      for (const { metadata } of list?.items ?? []) {
        if (!metadata.deletionTimestamp) objects.set(metadata.uid, { apiVersion, kind, metadata })
      }
    }
  }

  // List every version, because the preferred version of a group need not have all of its kinds.
  const apiVersions = nonAggregatedGroups.flatMap(({ versions }) =>
    versions.map(({ groupVersion }) => groupVersion),
  )
  await mapWithConcurrency(['v1', ...apiVersions], 4, (apiVersion) =>
    listGroup(apiVersion).catch((error: unknown) => {
      // A conversion webhook can be down. Note the failure, and list the other groups.
      if (!(error instanceof ApiError && error.status === 500)) throw error
      failures.push(`${apiVersion}: ${error.text}`)
    }),
  )

  return { inventory: [...objects.values()], failures }
}

/**
 * Returns a function that finds everything Kubernetes deletes with an object, at any depth. Of the
 * objects that a pod owns, only PVCs count: the rest is lost whenever the pod is replaced.
 */
const createDependentsFinder = (
  objects: readonly KubernetesObject[],
): ((object: KubernetesObject) => KubernetesObject[]) => {
  const durableObjects = objects.filter(
    (object) =>
      object.kind === 'PersistentVolumeClaim' ||
      !getOwnerReferences(object).some(({ kind }) => kind === 'Pod'),
  )

  const byOwnerUid = new Map<unknown, Set<KubernetesObject>>()
  for (const object of durableObjects) {
    for (const { uid } of getOwnerReferences(object)) {
      byOwnerUid.set(uid, (byOwnerUid.get(uid) ?? new Set<KubernetesObject>()).add(object))
    }
  }

  return (object) => {
    const dependents = new Set([object])
    // The loop also visits the entries that it adds, which makes the search transitive.
    for (const { kind, metadata } of dependents) {
      const contents =
        kind === 'Namespace'
          ? durableObjects.filter((other) => other.metadata.namespace === metadata.name)
          : []
      for (const other of [...contents, ...(byOwnerUid.get(metadata.uid) ?? [])]) {
        dependents.add(other)
      }
    }

    return [...dependents]
  }
}

/**
 * The data that is lost with this object itself, without its dependents. Fields set by the
 * controller manager do not count: it only fills in tokens and the cluster's CA certificate.
 */
const findOwnData = (object: KubernetesObject, isKnown = false): LostData | undefined => {
  if (object.kind === 'PersistentVolumeClaim' || object.kind === 'PersistentVolume') {
    return ['volume', 'its volume']
  }
  if (object.kind === 'CustomResourceDefinition') return ['objects', 'all objects of this kind']
  if (!isKnown && !isReplaceable(object)) return ['objects', 'any data that this kind stands for']

  const fieldsSetByOthers = listForeignFields(object, [
    fieldManager,
    'helm',
    'kube-controller-manager',
  ])
  return fieldsSetByOthers.some(([field]) => field === 'f:data' || field === 'f:binaryData')
    ? ['objects', 'what others have stored in it']
    : undefined
}

const usesHostNetwork = ({ spec }: Controller): boolean =>
  spec?.template?.spec?.hostNetwork === true

interface RemovalOptions {
  areKnown?: boolean
  listGeneratedKeys?: (object: KubernetesObject) => string[]
}

/**
 * Finds what is lost if these live objects are deleted. `howToKeep` returns the hint for keeping an
 * object. `areKnown` means that quorate renders the objects, and so knows their purpose.
 * `listGeneratedKeys` names the values of an object that its declaration does not bring back.
 */
export const findRemovalLosses = async (
  client: Client,
  cluster: Cluster,
  objects: readonly KubernetesObject[],
  howToKeep: (object: KubernetesObject) => string,
  { areKnown = false, listGeneratedKeys }: RemovalOptions = {},
): Promise<Loss[]> => {
  if (objects.length === 0) return []

  const leavingUids = new Set(objects.map(({ metadata }) => metadata.uid))
  const namespaces = [...new Set(objects.map(({ metadata }) => metadata.namespace))]
  const { inventory, failures } = await listAllObjects(
    client,
    namespaces.length === 1 ? namespaces[0] : undefined,
  )
  const findDependents = createDependentsFinder(inventory)

  const findLostData = (object: KubernetesObject): LostData | undefined => {
    const dependents = findDependents(object).filter(
      ({ metadata }) => !leavingUids.has(metadata.uid),
    )
    const pvc = dependents.find(({ kind }) => kind === 'PersistentVolumeClaim')
    if (pvc) return ['volume', `the volume of the claim ${pvc.metadata.name}`]

    const ownData = findOwnData(object, areKnown)
    if (ownData) return ownData

    const generatedKeys = listGeneratedKeys?.(object).join(', ')
    if (generatedKeys) return ['objects', `what the chart has generated (${generatedKeys})`]

    // The add-on files cannot restore what somebody else has put into a namespace.
    const example = dependents.find(
      (dependent) =>
        !inEveryNamespace.includes(`${dependent.kind}/${dependent.metadata.name}`) &&
        !isExemption(dependent) &&
        (getOwnerReferences(dependent).length === 0 || findOwnData(dependent)),
    )
    if (example) {
      const relation = object.kind === 'Namespace' ? 'in it' : 'that it owns'
      return ['objects', `everything ${relation}, such as ${example.kind} ${example.metadata.name}`]
    }

    if (failures.length > 0) {
      return ['objects', `any of its objects that cannot be listed (${failures[0]})`]
    }
    if (areKnown || cluster.network.plugin.kind !== 'none' || !usesHostNetwork(object)) {
      return undefined
    }

    return ['replica', 'the pod network, if it belongs to the network plugin']
  }

  const losses: Loss[] = []
  for (const object of objects) {
    const [loses, description = ''] = findLostData(object) ?? []
    const application = formatObjectName(object)
    if (loses) {
      losses.push({
        loses,
        application,
        problem: problem('addon-removal-loses', {
          application,
          what: description,
          keep: howToKeep(object),
        }),
      })
    }
  }

  return losses
}

/** Throws addon-removal-loses without --accept-loss. */
export const requireLossesAccepted = (
  { acceptLoss }: Pick<StepContext, 'acceptLoss'>,
  losses: readonly Loss[],
): void => {
  if (losses.length > 0 && !acceptLoss) {
    throw combineProblems(losses.map((loss) => loss.problem))
  }
}
