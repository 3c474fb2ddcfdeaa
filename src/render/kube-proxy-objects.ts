import { formatYaml } from '../base/format-yaml.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getTiming } from '../config/timing.js'
import { keptMachines } from '../features/takeover/model.js'
import { type Cluster, controlPlanes, isEndpointNameOnly, nodes } from '../model/cluster.js'
import { endpointUrl, nodeEndpointUrl } from './endpoint.js'
import { environmentList } from './environment.js'
import { filesAnnotation } from './files-annotation.js'
import { desiredKubeProxyConfiguration } from './kube-proxy.js'
import { http2Environment } from './systemd.js'

const namespace = 'kube-system'
const labels = { 'k8s-app': 'kube-proxy' }
const rbac = 'rbac.authorization.k8s.io'
const serviceAccountDir = '/var/run/secrets/kubernetes.io/serviceaccount'

const renderKubeconfig = (server: string): string =>
  formatYaml({
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [
      {
        name: 'default',
        cluster: { 'certificate-authority': `${serviceAccountDir}/ca.crt`, server },
      },
    ],
    contexts: [
      { name: 'default', context: { cluster: 'default', namespace: 'default', user: 'default' } },
    ],
    'current-context': 'default',
    users: [{ name: 'default', user: { tokenFile: `${serviceAccountDir}/token` } }],
  })

/**
 * In a cluster taken over from kubeadm (`keep`), kube-proxy also runs on nodes without quorate's
 * node-local proxy: those left out of the takeover, or joined by kubeadm. So with a single control
 * plane, it uses the API endpoint directly.
 */
const getServerUrl = (cluster: Cluster): string =>
  cluster.keep && controlPlanes(cluster).length === 1 && !isEndpointNameOnly(cluster)
    ? endpointUrl(cluster)
    : nodeEndpointUrl(cluster)

const renderConfigFiles = (cluster: Cluster): Record<string, string> => ({
  'config.conf': formatYaml(desiredKubeProxyConfiguration(cluster)),
  'kubeconfig.conf': renderKubeconfig(getServerUrl(cluster)),
})

/** kube-proxy has no readiness probe, so a pod that fails is ready for a moment. */
export const kubeProxyMinReadySeconds = 5

/** Up to this many nodes, 5% are one node, which is the default of Kubernetes. */
const maxNodesInSequence = 20

/**
 * Replaces the pods in at most 20 rounds. A node keeps its rules while it has no kube-proxy, so it
 * stays in service, and `spec.rollout` does not apply. A version that crashes reaches only the
 * nodes of the first round. These settings are outside the pod template, so they restart no pod.
 */
const buildRolloutSettings = (cluster: Cluster): object => {
  if (nodes(cluster).length <= maxNodesInSequence || keptMachines(cluster).length > 0) {
    return { updateStrategy: { type: 'RollingUpdate' } }
  }

  return {
    updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: '5%' } },
    minReadySeconds: kubeProxyMinReadySeconds,
  }
}

const buildDaemonSet = (cluster: Cluster): KubernetesObject => ({
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name: 'kube-proxy', namespace, labels },
  spec: {
    selector: { matchLabels: labels },
    ...buildRolloutSettings(cluster),
    template: {
      // kube-proxy restarts when its configuration changes, but not when its kubeconfig changes: it
      // would use the old endpoint forever. The annotation forces a rollout.
      metadata: { labels, annotations: filesAnnotation(renderConfigFiles(cluster)) },
      spec: {
        priorityClassName: 'system-node-critical',
        serviceAccountName: 'kube-proxy',
        hostNetwork: true,
        nodeSelector: { 'kubernetes.io/os': 'linux' },
        tolerations: [{ operator: 'Exists' }],
        containers: [
          {
            name: 'kube-proxy',
            image:
              cluster.keep?.kubeProxy?.image ??
              `registry.k8s.io/kube-proxy:${cluster.kubernetesVersion}`,
            imagePullPolicy: 'IfNotPresent',
            command: [
              '/usr/local/bin/kube-proxy',
              '--config=/var/lib/kube-proxy/config.conf',
              '--hostname-override=$(NODE_NAME)',
            ],
            securityContext: { privileged: true },
            env: [
              { name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
              ...environmentList(http2Environment(getTiming(cluster))),
            ],
            volumeMounts: [
              { name: 'kube-proxy', mountPath: '/var/lib/kube-proxy' },
              { name: 'xtables-lock', mountPath: '/run/xtables.lock', readOnly: false },
              { name: 'lib-modules', mountPath: '/lib/modules', readOnly: true },
            ],
          },
        ],
        volumes: [
          { name: 'kube-proxy', configMap: { name: 'kube-proxy' } },
          { name: 'xtables-lock', hostPath: { path: '/run/xtables.lock', type: 'FileOrCreate' } },
          { name: 'lib-modules', hostPath: { path: '/lib/modules' } },
        ],
      },
    },
  },
})

/** kube-proxy with kubeadm's names, so that `kubeadm upgrade` recognises it. */
export const kubeProxyObjects = (cluster: Cluster): KubernetesObject[] => [
  { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'kube-proxy', namespace } },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'ClusterRoleBinding',
    metadata: { name: 'kubeadm:node-proxier' },
    roleRef: { apiGroup: rbac, kind: 'ClusterRole', name: 'system:node-proxier' },
    subjects: [{ kind: 'ServiceAccount', name: 'kube-proxy', namespace }],
  },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'Role',
    metadata: { name: 'kube-proxy', namespace },
    rules: [
      { verbs: ['get'], apiGroups: [''], resources: ['configmaps'], resourceNames: ['kube-proxy'] },
    ],
  },
  {
    apiVersion: `${rbac}/v1`,
    kind: 'RoleBinding',
    metadata: { name: 'kube-proxy', namespace },
    roleRef: { apiGroup: rbac, kind: 'Role', name: 'kube-proxy' },
    subjects: [
      { apiGroup: rbac, kind: 'Group', name: 'system:bootstrappers:kubeadm:default-node-token' },
    ],
  },
  {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'kube-proxy', namespace, labels: { app: 'kube-proxy' } },
    data: renderConfigFiles(cluster),
  },
  buildDaemonSet(cluster),
]
