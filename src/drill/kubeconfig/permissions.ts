// What a drill with only a kubeconfig does in the API. examples/drill/role.yaml grants it.

import { groupBy } from '../../base/group-by.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import type { SubjectAccessReview } from '../../client/kubernetes-authorization.js'
import { parseJsonResponse } from '../../client/kubernetes-error.js'
import type { LiveObject } from '../../client/kubernetes-object.js'
import { problemError } from '../../model/problem.js'
import { packageFile } from '../../package.js'
import { hasPermanentNamespace, permanentNamespace } from './namespace.js'

interface Permission {
  verb: string
  resource: string
  subresource?: string
  group?: string
  /** Absent = in all namespaces. */
  namespace?: string
}

const allow = (verbs: string, target: Omit<Permission, 'verb'>): Permission[] =>
  verbs.split(' ').map((verb) => ({ verb, ...target }))

const leases = { group: 'coordination.k8s.io', resource: 'leases' }

const readPermissions = [
  ...allow('get list', { resource: 'namespaces' }),
  ...allow('get list', { resource: 'nodes' }),
  ...allow('list', { resource: 'pods' }),
  ...allow('get list', { ...leases, namespace: 'kube-node-lease' }),
  ...allow('list watch', { ...leases, namespace: 'kube-system' }),
]

const probePermissions = [
  ...allow('get list', { resource: 'services' }),
  ...allow('get', { resource: 'persistentvolumeclaims' }),
  ...allow('get', { resource: 'persistentvolumes' }),
]

const listWritePermissions = (isPermanent: boolean, hasProbes: boolean): Permission[] => {
  const scope = isPermanent ? { namespace: permanentNamespace } : {}
  const cleanUp = isPermanent ? ' deletecollection' : ''

  return [
    ...(isPermanent ? [] : allow('create patch delete', { resource: 'namespaces' })),
    ...allow(`create get list watch update delete${cleanUp}`, { resource: 'configmaps', ...scope }),
    ...allow(`create get delete${cleanUp}`, { resource: 'pods', ...scope }),
    ...allow(`create get patch${cleanUp}`, { group: 'apps', resource: 'replicasets', ...scope }),
    ...(hasProbes ? allow('get', { resource: 'pods', subresource: 'log', ...scope }) : []),
  ]
}

const listMissing = async (
  client: KubernetesClient,
  permissions: readonly Permission[],
): Promise<Permission[]> => {
  const path = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews'
  const missing: Permission[] = []

  for (const resourceAttributes of permissions) {
    const response = await client.raw('POST', path, { body: { spec: { resourceAttributes } } })
    const { status } = parseJsonResponse<LiveObject<SubjectAccessReview>>(
      response,
      client.endpoint,
      `POST ${path}`,
    )
    if (!status.allowed) missing.push(resourceAttributes)
  }

  return missing
}

const describeTarget = ({ resource, subresource, namespace }: Permission): string => {
  const name = subresource ? `${resource}/${subresource}` : resource
  return namespace ? `${name} in ${namespace}` : name
}

/**
 * Throws drill-not-permitted with everything that is missing. Returns whether the permanent
 * namespace exists, on which the permissions depend.
 */
export const requirePermissions = async (
  client: KubernetesClient,
  hasProbes: boolean,
): Promise<{ isPermanent: boolean }> => {
  const missing = await listMissing(client, [
    ...readPermissions,
    ...(hasProbes ? probePermissions : []),
  ])
  const canReadNamespaces = !missing.some(({ resource }) => resource === 'namespaces')
  const isPermanent = !canReadNamespaces || (await hasPermanentNamespace(client))

  missing.push(...(await listMissing(client, listWritePermissions(isPermanent, hasProbes))))
  if (missing.length === 0) return { isPermanent }

  const lines = [...groupBy(missing, describeTarget)].map(
    ([target, group]) => `${group.map(({ verb }) => verb).join(', ')} ${target}`,
  )
  throw problemError('drill-not-permitted', {
    missing: lines.join('; '),
    role: packageFile('examples/drill/role.yaml'),
  })
}
