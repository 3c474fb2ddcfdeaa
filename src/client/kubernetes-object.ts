import type { Condition, KubernetesObject } from '../model/kubernetes-object.js'

export type { KubernetesObject }

/**
 * An object as the API server returns it. Unlike a manifest, it has `spec` and `status` if its kind
 * does. `Present` names fields of `spec` that the server requires or fills in.
 */
export type LiveObject<
  Kind extends KubernetesObject,
  Present extends keyof NonNullable<Kind['spec']> = never,
> = Kind & {
  spec: NonNullable<Kind['spec']> & Required<Pick<NonNullable<Kind['spec']>, Present>>
  status: NonNullable<Kind['status']>
}

export const formatObjectName = ({
  kind,
  metadata: { name, namespace },
}: KubernetesObject): string => `${kind} ${namespace === undefined ? '' : `${namespace}/`}${name}`

/** Empty for the core group. */
export const getApiGroup = ({ apiVersion }: KubernetesObject): string =>
  apiVersion.replace(/\/?[^/]*$/, '')

/**
 * The kind as kubectl accepts it, such as `Job` or `Job.batch.volcano.sh`. Only Kubernetes has
 * groups without a dot, and their kinds are unique.
 */
export const getQualifiedKind = (object: KubernetesObject): string =>
  getApiGroup(object).includes('.') ? `${object.kind}.${getApiGroup(object)}` : object.kind

/**
 * Identifies an object. Unlike `formatObjectName`, it distinguishes kinds with the same name in
 * different API groups.
 */
export const getObjectKey = (object: KubernetesObject): string =>
  formatObjectName({ ...object, kind: getQualifiedKind(object) })

/** Whether the Ready condition of a node or pod is true. */
export const isReady = ({
  status,
}: {
  status?: { conditions?: Condition[] } | undefined
}): boolean =>
  status?.conditions?.some(
    (condition) => condition.type === 'Ready' && condition.status === 'True',
  ) === true

export interface KubernetesList<T = KubernetesObject> {
  kind?: string
  items: T[]
  metadata: { resourceVersion?: string; continue?: string }
}

/** The body of an error response, and the object of an ERROR event in a watch. */
export interface Status {
  code?: number
  reason?: string
  message?: string
  details?: { causes?: { message?: string }[] }
}

export interface WatchEvent<T = KubernetesObject> {
  type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK'
  object: T
}

interface Resource {
  plural: string
  namespaced: boolean
}

/** The kinds that quorate creates or drains, listed here to save an API discovery request each. */
const knownResources: Readonly<Record<string, Resource>> = Object.fromEntries(
  (
    [
      ['v1', 'Namespace', 'namespaces', false],
      ['v1', 'Node', 'nodes', false],
      ['v1', 'ServiceAccount', 'serviceaccounts', true],
      ['v1', 'ConfigMap', 'configmaps', true],
      ['v1', 'Secret', 'secrets', true],
      ['v1', 'Service', 'services', true],
      ['v1', 'Endpoints', 'endpoints', true],
      ['v1', 'Pod', 'pods', true],
      ['v1', 'ReplicationController', 'replicationcontrollers', true],
      ['apps/v1', 'DaemonSet', 'daemonsets', true],
      ['apps/v1', 'Deployment', 'deployments', true],
      ['apps/v1', 'ReplicaSet', 'replicasets', true],
      ['apps/v1', 'StatefulSet', 'statefulsets', true],
      ['policy/v1', 'PodDisruptionBudget', 'poddisruptionbudgets', true],
      ['rbac.authorization.k8s.io/v1', 'ClusterRole', 'clusterroles', false],
      ['rbac.authorization.k8s.io/v1', 'ClusterRoleBinding', 'clusterrolebindings', false],
      ['rbac.authorization.k8s.io/v1', 'Role', 'roles', true],
      ['rbac.authorization.k8s.io/v1', 'RoleBinding', 'rolebindings', true],
      ['coordination.k8s.io/v1', 'Lease', 'leases', true],
      ['discovery.k8s.io/v1', 'EndpointSlice', 'endpointslices', true],
      ['scheduling.k8s.io/v1', 'PriorityClass', 'priorityclasses', false],
      ['apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'customresourcedefinitions', false],
      ['batch/v1', 'Job', 'jobs', true],
    ] as const
  ).map(([apiVersion, kind, plural, namespaced]) => [
    `${apiVersion}/${kind}`,
    { plural, namespaced },
  ]),
)

export const findKnownResource = (apiVersion: string, kind: string): Resource | undefined =>
  knownResources[`${apiVersion}/${kind}`]

export const getApiGroupPath = (apiVersion: string): string =>
  apiVersion.includes('/') ? `/apis/${apiVersion}` : `/api/${apiVersion}`

/** Path of a kind's collection. Namespaced objects without a namespace are in `default`. */
export const getCollectionPath = (
  apiVersion: string,
  resource: Resource,
  namespace?: string,
): string =>
  resource.namespaced
    ? `${getApiGroupPath(apiVersion)}/namespaces/${encodeURIComponent(namespace ?? 'default')}/${resource.plural}`
    : `${getApiGroupPath(apiVersion)}/${resource.plural}`

export const getNamespacePath = (name: string): string => `/api/v1/namespaces/${name}`

export type { Resource }

/** Kubernetes deletes such a Secret if its service account does not exist yet. */
export const isServiceAccountToken = ({ kind, type }: KubernetesObject): boolean =>
  kind === 'Secret' && type === 'kubernetes.io/service-account-token'
