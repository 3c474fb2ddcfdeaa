import { mapFewAtOnce } from '../../../base/few-at-once.js'
import { discardError } from '../../../base/trace.js'
import {
  ApiError,
  fieldManager,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { groupPath } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Loss } from '../../../model/plan.js'
import { ProblemError, problem } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { foreignFields } from '../../../steps/edits/object-fields.js'
import { nameOf } from '../../../steps/edits/object-record.js'
import { isReplaceable } from './kinds.js'

type Client = Pick<KubernetesClient, 'list' | 'get'>

/** Collections whose objects Kubernetes makes itself, or that only describe others. */
const derived = ['events', 'endpoints', 'endpointslices', 'leases']
const inEveryNamespace = ['ConfigMap/kube-root-ca.crt', 'ServiceAccount/default']

type Reference = { uid: string; kind: string }
type Lost = [loses: Loss['loses'], what: string]

const ownersOf = ({ metadata }: KubernetesObject): Reference[] =>
  (metadata.ownerReferences ?? []) as Reference[]

/** Another step can delete a kind meanwhile. */
const ifDeleted = (error: unknown): undefined => {
  if (!(error instanceof ApiError && error.status === 404)) throw error
  discardError(error)
}

/**
 * The metadata of all objects in a namespace or in the cluster, and why some kinds could not be
 * listed.
 */
const inventoryOf = async (
  client: Client,
  namespace: string | undefined,
): Promise<{ all: KubernetesObject[]; failures: string[] }> => {
  const { groups } = await client.get<{
    groups: { name: string; versions: { groupVersion: string }[] }[]
  }>('/apis')
  const { items } = await client.list<
    KubernetesObject & { spec: { group?: string; service?: object } }
  >('/apis/apiregistration.k8s.io/v1/apiservices')

  // An aggregated API may be down.
  const stored = groups.filter(
    ({ name }) => !items.some(({ spec }) => spec.service && spec.group === name),
  )
  const all = new Map<unknown, KubernetesObject>()
  const failures: string[] = []

  const listGroup = async (apiVersion: string): Promise<void> => {
    const group = groupPath(apiVersion)
    const served = await client
      .get<{ resources: { name: string; kind: string; namespaced: boolean; verbs: string[] }[] }>(
        group,
      )
      .catch(ifDeleted)

    for (const { name, kind, namespaced, verbs } of served?.resources ?? []) {
      if (
        (namespace && !namespaced) ||
        !verbs.includes('list') ||
        !verbs.includes('delete') ||
        derived.includes(name)
      ) {
        continue
      }

      const found = await client
        .list(`${group}${namespace ? `/namespaces/${namespace}` : ''}/${name}`, {
          metadataOnly: true,
        })
        .catch(ifDeleted)

      for (const { metadata } of found?.items ?? []) {
        if (!metadata.deletionTimestamp) all.set(metadata.uid, { apiVersion, kind, metadata })
      }
    }
  }

  // The preferred version of a group need not have all of its kinds.
  await mapFewAtOnce(
    ['v1', ...stored.flatMap(({ versions }) => versions.map(({ groupVersion }) => groupVersion))],
    4,
    (apiVersion) =>
      listGroup(apiVersion).catch((error: unknown) => {
        // The webhook that converts a kind can be down.
        if (!(error instanceof ApiError && error.status === 500)) throw error
        failures.push(`${apiVersion}: ${error.text}`)
      }),
  )

  return { all: [...all.values()], failures }
}

/**
 * Finds what Kubernetes deletes with an object, at any depth. Of what a pod owns, only claims
 * count: the rest goes with every new pod.
 */
const dependentsIn = (
  all: readonly KubernetesObject[],
): ((object: KubernetesObject) => KubernetesObject[]) => {
  const lasting = all.filter(
    (object) =>
      object.kind === 'PersistentVolumeClaim' ||
      !ownersOf(object).some(({ kind }) => kind === 'Pod'),
  )

  const owned = new Map<unknown, Set<KubernetesObject>>()
  for (const object of lasting) {
    for (const { uid } of ownersOf(object)) {
      owned.set(uid, (owned.get(uid) ?? new Set<KubernetesObject>()).add(object))
    }
  }

  return (object) => {
    const found = new Set([object])
    for (const { kind, metadata } of found) {
      const inside =
        kind === 'Namespace'
          ? lasting.filter((other) => other.metadata.namespace === metadata.name)
          : []
      for (const other of [...inside, ...(owned.get(metadata.uid) ?? [])]) found.add(other)
    }

    return [...found]
  }
}

/**
 * What is lost with this object alone. The controller manager only fills in tokens and the
 * certificate of the cluster.
 */
const dataIn = (object: KubernetesObject, isKnown = false): Lost | undefined => {
  if (object.kind === 'PersistentVolumeClaim' || object.kind === 'PersistentVolume') {
    return ['volume', 'its volume']
  }
  if (object.kind === 'CustomResourceDefinition') return ['objects', 'all objects of this kind']
  if (!isKnown && !isReplaceable(object)) return ['objects', 'any data that this kind stands for']

  const written = foreignFields(object, [fieldManager, 'helm', 'kube-controller-manager'])
  return written.some(([field]) => field === 'f:data' || field === 'f:binaryData')
    ? ['objects', 'what others have stored in it']
    : undefined
}

const usesHostNetwork = ({ spec }: KubernetesObject): boolean =>
  (spec as { template?: { spec?: { hostNetwork?: boolean } } } | undefined)?.template?.spec
    ?.hostNetwork === true

/**
 * What is lost if these live objects are deleted. `keep` tells how to keep one. `areKnown`: quorate
 * renders them, so it knows what they are for.
 */
export const removalLosses = async (
  client: Client,
  cluster: Cluster,
  objects: readonly KubernetesObject[],
  keep: (object: KubernetesObject) => string,
  { areKnown = false } = {},
): Promise<Loss[]> => {
  if (objects.length === 0) return []

  const leaving = new Set(objects.map(({ metadata }) => metadata.uid))
  const namespaces = [...new Set(objects.map(({ metadata }) => metadata.namespace))]
  const { all, failures } = await inventoryOf(
    client,
    namespaces.length === 1 ? namespaces[0] : undefined,
  )
  const dependentsOf = dependentsIn(all)

  const lossOf = (object: KubernetesObject): Lost | undefined => {
    const dependents = dependentsOf(object).filter(({ metadata }) => !leaving.has(metadata.uid))
    const claim = dependents.find(({ kind }) => kind === 'PersistentVolumeClaim')
    if (claim) return ['volume', `the volume of the claim ${claim.metadata.name}`]

    const own = dataIn(object, areKnown)
    if (own) return own

    // No file of the add-ons brings back what somebody else has put into a namespace.
    const other = dependents.find(
      (found) =>
        !inEveryNamespace.includes(`${found.kind}/${found.metadata.name}`) &&
        (ownersOf(found).length === 0 || dataIn(found)),
    )
    if (other) {
      return [
        'objects',
        `everything ${object.kind === 'Namespace' ? 'in it' : 'that it owns'}, such as ${other.kind} ${other.metadata.name}`,
      ]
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
    const [loses, what = ''] = lossOf(object) ?? []
    const application = nameOf(object)
    if (loses) {
      losses.push({
        loses,
        application,
        problem: problem('addon-removal-loses', { application, what, keep: keep(object) }),
      })
    }
  }

  return losses
}

/** Throws addon-removal-loses without --accept-loss. */
export const requireAccepted = (
  { acceptLoss }: Pick<StepContext, 'acceptLoss'>,
  losses: readonly Loss[],
): void => {
  if (losses.length > 0 && !acceptLoss) {
    throw new AggregateError(losses.map((loss) => new ProblemError(loss.problem)))
  }
}
