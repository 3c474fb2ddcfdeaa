import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import { listBlockingTaints } from '../../../model/node.js'
import { dnsTolerations } from '../../../render/coredns-scheduling.js'

/**
 * Software that a switch in spec.addons installs. Its binaries and images are marked with `only:
 * NAME` in bundle/bundle.yaml.
 */
export interface Addon {
  isOn(cluster: Cluster): boolean
  objects(cluster: Cluster): KubernetesObject[]
}

export const rbacRule = (apiGroup: string, resources: string[], verbs: string[]): object => ({
  apiGroups: [apiGroup],
  resources,
  verbs,
})

export const readVerbs = ['get', 'list', 'watch']

/** A ClusterRole, or a Role if there is a namespace. */
export const renderRole = (
  name: string,
  rules: object[],
  namespace?: string,
): KubernetesObject => ({
  apiVersion: 'rbac.authorization.k8s.io/v1',
  kind: namespace ? 'Role' : 'ClusterRole',
  metadata: { name, ...(namespace ? { namespace } : {}) },
  rules,
})

/** Binds a role to a service account. */
export const renderRoleBinding = (
  account: KubernetesObject,
  { apiVersion, kind, metadata }: KubernetesObject,
  name = metadata.name,
): KubernetesObject => ({
  apiVersion,
  kind: `${kind}Binding`,
  metadata: { ...metadata, name },
  roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind, name: metadata.name },
  subjects: [{ kind: 'ServiceAccount', ...account.metadata }],
})

/** A role and its binding. */
export const grantRole = (
  account: KubernetesObject,
  grantedRole: KubernetesObject,
): KubernetesObject[] => [grantedRole, renderRoleBinding(account, grantedRole)]

/**
 * Fields of a pod that passes the PodSecurity level `restricted`, and runs wherever CoreDNS may.
 */
export const systemPodSpec = (cluster: Cluster): object => ({
  priorityClassName: 'system-cluster-critical',
  nodeSelector: { 'kubernetes.io/os': 'linux' },
  tolerations: [
    { key: 'CriticalAddonsOnly', operator: 'Exists' },
    { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' },
    ...dnsTolerations(cluster),
  ],
  securityContext: {
    runAsNonRoot: true,
    runAsUser: 65534,
    runAsGroup: 65534,
    seccompProfile: { type: 'RuntimeDefault' },
  },
})

/** The number of nodes on which a pod with `systemPodSpec` can run. */
export const countSystemPodNodes = (cluster: Cluster): number =>
  nodes(cluster).filter((machine) => listBlockingTaints(machine).length === 0).length ||
  nodes(cluster).length

export const systemContainer = {
  imagePullPolicy: 'IfNotPresent',
  securityContext: {
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
    readOnlyRootFilesystem: true,
  },
}
