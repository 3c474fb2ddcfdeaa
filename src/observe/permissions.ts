// Asks the API server whether the components of Kubernetes still have the permissions that its
// default roles grant. A component can look healthy without them, and be unable to work.

import { mapWithConcurrency } from '../base/concurrency.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type {
  BindingSubject,
  RoleBinding,
  SubjectAccessReview,
} from '../client/kubernetes-authorization.js'
import { parseJsonResponse } from '../client/kubernetes-error.js'
import type { Cluster } from '../model/cluster.js'
import { hasKubeProxy } from '../model/node.js'
import {
  approvalBinding,
  bindClusterRole,
  renewalBinding,
  requestBinding,
} from '../render/kubeadm-objects.js'
import { retryOnTimeout } from './api-health.js'

/** One request that represents the work of a component. */
export interface Permission {
  /** The binding that normally grants it. Its subject makes the request. */
  binding: RoleBinding
  request:
    | { verb: string; group?: string; resource: string; subresource?: string }
    | { verb: string; path: string }
  /** The checks that can fail without it. */
  affects?: readonly string[]
}

const toServiceAccount = (name: string): BindingSubject => ({
  kind: 'ServiceAccount',
  name,
  namespace: 'kube-system',
})

const bindUser = (name: string): RoleBinding => bindClusterRole(name, name, { kind: 'User', name })

const bindController = (name: string): RoleBinding => {
  const role = `system:controller:${name}-controller`
  return bindClusterRole(role, role, toServiceAccount(`${name}-controller`))
}

const podChecks = ['dns/replicas', 'workload/ready']

const controllerPermissions: readonly Permission[] = [
  {
    binding: bindUser('system:kube-scheduler'),
    request: { verb: 'create', resource: 'pods', subresource: 'binding' },
    affects: ['leases/scheduler', ...podChecks],
  },
  {
    binding: bindUser('system:kube-controller-manager'),
    request: { verb: 'watch', resource: 'pods' },
    affects: ['leases/controller-manager', ...podChecks],
  },
  {
    binding: bindController('deployment'),
    request: { verb: 'create', group: 'apps', resource: 'replicasets' },
    affects: ['dns/replicas'],
  },
  {
    binding: bindController('replicaset'),
    request: { verb: 'create', resource: 'pods' },
    affects: ['dns/replicas'],
  },
  {
    binding: bindController('endpointslice'),
    request: { verb: 'create', group: 'discovery.k8s.io', resource: 'endpointslices' },
  },
  { binding: bindController('node'), request: { verb: 'patch', resource: 'nodes' } },
]

const daemonSetPermission: Permission = {
  binding: bindController('daemon-set'),
  request: { verb: 'create', resource: 'pods' },
  affects: ['workload/ready'],
}

const csr = { group: 'certificates.k8s.io', resource: 'certificatesigningrequests' }

const renewalPermissions: readonly Permission[] = [
  { binding: renewalBinding, request: { verb: 'create', ...csr, subresource: 'selfnodeclient' } },
  {
    binding: bindController('certificate'),
    request: { verb: 'update', ...csr, subresource: 'approval' },
  },
]

const joinPermissions: readonly Permission[] = [
  { binding: requestBinding, request: { verb: 'create', ...csr } },
  { binding: approvalBinding, request: { verb: 'create', ...csr, subresource: 'nodeclient' } },
]

const kubeProxyPermission: Permission = {
  binding: bindClusterRole(
    'kubeadm:node-proxier',
    'system:node-proxier',
    toServiceAccount('kube-proxy'),
  ),
  request: { verb: 'watch', group: 'discovery.k8s.io', resource: 'endpointslices' },
  affects: ['nodes/services', 'workload/service'],
}

/** Load balancers and the kubelet's probes of an API server have no credentials. */
export const healthCheckPermissions: readonly Permission[] = ['/readyz', '/livez'].map((path) => ({
  binding: bindClusterRole('system:public-info-viewer', 'system:public-info-viewer', {
    kind: 'Group',
    name: 'system:unauthenticated',
  }),
  request: { verb: 'get', path },
  affects: ['balancer/backends'],
}))

/** In a cluster that quorate did not build, nodes and health checks may work in other ways. */
export const listPermissions = (cluster: Cluster): readonly Permission[] => {
  if (cluster.observed) return controllerPermissions

  return [
    ...healthCheckPermissions,
    ...controllerPermissions,
    daemonSetPermission,
    ...(hasKubeProxy(cluster) ? [kubeProxyPermission] : []),
    ...renewalPermissions,
    ...(cluster.hosted ? [] : joinPermissions),
  ]
}

/** Includes the groups that authentication adds, because a binding may name one of these instead. */
const getIdentity = ({ subjects = [] }: RoleBinding): { user?: string; groups: string[] } => {
  const { kind, name = '', namespace } = subjects[0] ?? {}
  if (name === 'system:unauthenticated') return { user: 'system:anonymous', groups: [name] }

  const groups = ['system:authenticated']
  if (kind === 'User') return { user: name, groups }
  if (kind === 'Group') return { groups: [name, ...groups] }

  return {
    user: `system:serviceaccount:${namespace}:${name}`,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, ...groups],
  }
}

const isAllowed = async (
  client: KubernetesClient,
  { binding, request }: Permission,
  call: CallOptions,
): Promise<boolean> => {
  const attributes = 'path' in request ? 'nonResourceAttributes' : 'resourceAttributes'
  const body = {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    spec: { ...getIdentity(binding), [attributes]: request },
  }

  const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews'
  const response = await retryOnTimeout(call, (options) =>
    client.raw('POST', path, { ...options, body, repeatable: true }),
  )

  const review = parseJsonResponse<SubjectAccessReview>(response, client.endpoint, `POST ${path}`)
  return review.status?.allowed === true
}

export const findMissingPermissions = async (
  client: KubernetesClient,
  permissions: readonly Permission[],
  call: CallOptions,
): Promise<Permission[]> => {
  const results = await mapWithConcurrency(permissions, 4, (permission) =>
    isAllowed(client, permission, call),
  )

  return permissions.filter((_, index) => !results[index])
}

/** Such as `system:kube-scheduler may not create pods/binding`. */
export const describeMissingPermission = ({ binding, request }: Permission): string => {
  const { user, groups } = getIdentity(binding)
  const target =
    'path' in request
      ? request.path
      : [request.resource, request.subresource].filter(Boolean).join('/')

  return `${user ?? groups[0]} may not ${request.verb} ${target}`
}
