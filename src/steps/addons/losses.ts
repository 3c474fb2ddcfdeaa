import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import type { Cluster } from '../../model/cluster.js'
import type { Loss } from '../../model/plan.js'
import { ProblemError, problem } from '../../model/problem.js'
import type { StepContext } from '../context.js'
import { nameOf } from '../edits/object-record.js'

type Client = Pick<KubernetesClient, 'list' | 'get'>

/** Collections whose objects Kubernetes makes itself, or that only describe others. */
const derived = ['events', 'endpoints', 'endpointslices', 'leases']
const inEveryNamespace = ['ConfigMap/kube-root-ca.crt', 'ServiceAccount/default']

const ownersOf = ({ metadata }: KubernetesObject): unknown[] =>
  ((metadata.ownerReferences ?? []) as { uid: string }[]).map(({ uid }) => uid)

/** The first object in a namespace that does not leave anyway and has no owner. Asks for every kind that is stored in the cluster. */
const tenantOf = async (client: Client, namespace: string, leaving: ReadonlySet<unknown>): Promise<string | undefined> => {
  const { groups } = await client.get<{ groups: { name: string; versions: { groupVersion: string }[] }[] }>('/apis')
  const { items } = await client.list<KubernetesObject & { spec: { group?: string; service?: object } }>(
    '/apis/apiregistration.k8s.io/v1/apiservices',
  )
  // An aggregated API may be down.
  const stored = groups.filter(({ name }) => !items.some(({ spec }) => spec.service && spec.group === name))
  // The preferred version of a group need not have all of its kinds.
  for (const group of ['/api/v1', ...stored.flatMap(({ versions }) => versions.map(({ groupVersion }) => `/apis/${groupVersion}`))]) {
    const { resources } = await client.get<{ resources: { name: string; kind: string; namespaced: boolean; verbs: string[] }[] }>(group)
    for (const { name, kind, namespaced, verbs } of resources) {
      if (!namespaced || !verbs.includes('deletecollection') || derived.includes(name)) continue
      const tenant = (await client.list(`${group}/namespaces/${namespace}/${name}`)).items.find(
        (item) =>
          !leaving.has(item.metadata.uid) &&
          !item.metadata.deletionTimestamp &&
          ownersOf(item).length === 0 &&
          !inEveryNamespace.includes(`${kind}/${item.metadata.name}`),
      )
      if (tenant) return `${kind} ${tenant.metadata.name}`
    }
  }
  return undefined
}

const usesHostNetwork = ({ spec }: KubernetesObject): boolean =>
  (spec as { template?: { spec?: { hostNetwork?: boolean } } } | undefined)?.template?.spec?.hostNetwork === true

/** What is lost if these live objects are deleted. `keep` tells how to keep one. */
export const removalLosses = async (
  client: Client,
  cluster: Cluster,
  objects: readonly KubernetesObject[],
  keep: (object: KubernetesObject) => string,
): Promise<Loss[]> => {
  if (objects.length === 0) return []
  const leaving = new Set(objects.map(({ metadata }) => metadata.uid))
  const claims = (await client.list('/api/v1/persistentvolumeclaims')).items
  const lossOf = async (object: KubernetesObject): Promise<[Loss['loses'], string] | undefined> => {
    const { kind, metadata } = object
    if (kind === 'PersistentVolumeClaim' || kind === 'PersistentVolume') return ['volume', 'its volume']
    if (kind === 'CustomResourceDefinition') return ['objects', 'all objects of this kind']
    const claim = claims.find((found) =>
      kind === 'Namespace' ? found.metadata.namespace === metadata.name : ownersOf(found).includes(metadata.uid),
    )
    if (claim) return ['volume', `the volume of the claim ${claim.metadata.name}`]
    const tenant = kind === 'Namespace' && (await tenantOf(client, metadata.name, leaving))
    if (tenant) return ['objects', `everything in it, such as ${tenant}`]
    if (cluster.network.plugin.kind !== 'none' || !usesHostNetwork(object)) return undefined
    return ['replica', 'the pod network, if it belongs to the network plugin']
  }
  const losses: Loss[] = []
  for (const object of objects) {
    const [loses, what = ''] = (await lossOf(object)) ?? []
    const application = nameOf(object)
    if (loses) losses.push({ loses, application, problem: problem('addon-removal-loses', { application, what, keep: keep(object) }) })
  }
  return losses
}

/** Throws addon-removal-loses without --accept-loss. */
export const requireAccepted = ({ acceptLoss }: Pick<StepContext, 'acceptLoss'>, losses: readonly Loss[]): void => {
  if (losses.length > 0 && !acceptLoss) throw new AggregateError(losses.map((loss) => new ProblemError(loss.problem)))
}
