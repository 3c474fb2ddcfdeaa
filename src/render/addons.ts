import type { KubernetesObject } from '../client/kubernetes-object.js'
import { metallbObjects } from '../features/addons/render/metallb.js'
import { hasFastFailover } from '../features/fast-failover/model.js'
import { fastFailoverObjects } from '../features/fast-failover/render/access.js'
import type { Cluster } from '../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../model/node.js'
import { corednsObjects } from './coredns.js'
import { kubeProxyObjects } from './kube-proxy-objects.js'
import { renewalBinding } from './kubeadm-objects.js'
import { kubernetesServiceObjects } from './kubernetes-service.js'
import { probeObjects } from './probe.js'

/**
 * Makes the group of kubeadm's admin.conf cluster-admin. `kubeadm init` would create this binding.
 */
const adminBinding: KubernetesObject = {
  apiVersion: 'rbac.authorization.k8s.io/v1',
  kind: 'ClusterRoleBinding',
  metadata: { name: 'kubeadm:cluster-admins' },
  roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
  subjects: [
    { apiGroup: 'rbac.authorization.k8s.io', kind: 'Group', name: 'kubeadm:cluster-admins' },
  ],
}

/** All objects of a new cluster, in an order in which they can be applied. */
export const clusterObjects = (cluster: Cluster): KubernetesObject[] => [
  adminBinding,
  // kubeadm creates this binding, but does not run for a hosted control plane.
  ...(cluster.hosted ? [renewalBinding] : []),
  ...kubernetesServiceObjects(cluster),
  ...(hasKubeProxy(cluster) ? kubeProxyObjects(cluster) : []),
  ...(hasCoredns(cluster) ? corednsObjects(cluster) : []),
  ...probeObjects(cluster),
  ...(hasFastFailover(cluster) ? fastFailoverObjects() : []),
  ...metallbObjects(cluster),
]
