// The objects that `kubeadm init` creates in its phases upload-config and bootstrap-token. They are
// the same from Kubernetes 1.31 to 1.37. A running node does not miss them until it renews its
// certificate, or until `kubeadm join` or `kubeadm upgrade` runs.

import type { BindingSubject, RbacRole, RoleBinding } from '../client/kubernetes-authorization.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'

const apiGroup = 'rbac.authorization.k8s.io'
const apiVersion = `${apiGroup}/v1`

export const nodesGroup: BindingSubject = { apiGroup, kind: 'Group', name: 'system:nodes' }
export const joiningNodesGroup: BindingSubject = {
  apiGroup,
  kind: 'Group',
  name: 'system:bootstrappers:kubeadm:default-node-token',
}

export const bindClusterRole = (
  name: string,
  role: string,
  subject: BindingSubject,
): RoleBinding => ({
  apiVersion,
  kind: 'ClusterRoleBinding',
  metadata: { name },
  roleRef: { apiGroup, kind: 'ClusterRole', name: role },
  subjects: [subject],
})

const csrRolePrefix = 'system:certificates.k8s.io:certificatesigningrequests'

/** Lets a kubelet with a bootstrap token request its first certificate. */
export const requestBinding = bindClusterRole(
  'kubeadm:kubelet-bootstrap',
  'system:node-bootstrapper',
  joiningNodesGroup,
)

/** Approves that request. */
export const approvalBinding = bindClusterRole(
  'kubeadm:node-autoapprove-bootstrap',
  `${csrRolePrefix}:nodeclient`,
  joiningNodesGroup,
)

/** Approves the renewal of client certificates for kubelets. */
export const renewalBinding = bindClusterRole(
  'kubeadm:node-autoapprove-certificate-rotation',
  `${csrRolePrefix}:selfnodeclient`,
  nodesGroup,
)

const getNodesRole: RbacRole = {
  apiVersion,
  kind: 'ClusterRole',
  metadata: { name: 'kubeadm:get-nodes' },
  rules: [{ verbs: ['get'], apiGroups: [''], resources: ['nodes'] }],
}

/** A ConfigMap whose content depends on the cluster. It is useless without a value for `key`. */
export interface KubeadmConfigMap {
  name: string
  namespace: string
  key: string
}

export const kubeadmConfig: KubeadmConfigMap = {
  name: 'kubeadm-config',
  namespace: 'kube-system',
  key: 'ClusterConfiguration',
}
export const kubeletConfig: KubeadmConfigMap = {
  name: 'kubelet-config',
  namespace: 'kube-system',
  key: 'kubelet',
}
export const clusterInfo: KubeadmConfigMap = {
  name: 'cluster-info',
  namespace: 'kube-public',
  key: 'kubeconfig',
}

export const buildConfigMap = (
  { name, namespace, key }: KubeadmConfigMap,
  value: string,
): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name, namespace },
  data: { [key]: value },
})

const allowReading = (
  configMap: KubeadmConfigMap,
  name: string,
  subjects: BindingSubject[],
): [RbacRole, RoleBinding] => {
  const metadata = { name, namespace: configMap.namespace }
  const rules = [
    { verbs: ['get'], apiGroups: [''], resources: ['configmaps'], resourceNames: [configMap.name] },
  ]
  const roleRef = { apiGroup, kind: 'Role', name }

  return [
    { apiVersion, kind: 'Role', metadata, rules },
    { apiVersion, kind: 'RoleBinding', metadata, roleRef, subjects },
  ]
}

const [clusterInfoRole, clusterInfoBinding] = allowReading(
  clusterInfo,
  'kubeadm:bootstrap-signer-clusterinfo',
  [{ apiGroup, kind: 'User', name: 'system:anonymous' }],
)

/**
 * Lets anybody read cluster-info. kubeadm's documentation suggests deleting it, and nodes can join
 * with a discovery file instead. So quorate neither misses nor restores it.
 */
export const publicAccessBinding = clusterInfoBinding

/**
 * The roles and bindings that quorate restores. Newer versions of kubeadm also create the binding
 * kubeadm:apiserver-kubelet-client. The certificate that quorate issues does not need it, because
 * it is in the group kubeadm:cluster-admins.
 */
export const kubeadmRbacObjects: readonly KubernetesObject[] = [
  renewalBinding,
  requestBinding,
  approvalBinding,
  getNodesRole,
  bindClusterRole(getNodesRole.metadata.name, getNodesRole.metadata.name, joiningNodesGroup),
  ...allowReading(kubeadmConfig, 'kubeadm:nodes-kubeadm-config', [joiningNodesGroup, nodesGroup]),
  ...allowReading(kubeletConfig, 'kubeadm:kubelet-config', [nodesGroup, joiningNodesGroup]),
  clusterInfoRole,
]
