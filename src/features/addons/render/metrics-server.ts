import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { getTiming } from '../../../config/timing.js'
import type { Cluster } from '../../../model/cluster.js'
import { environmentList } from '../../../render/environment.js'
import { http2Environment } from '../../../render/systemd.js'
import {
  type Addon,
  countSystemPodNodes,
  grantRole,
  rbacRule,
  readVerbs,
  renderRole,
  renderRoleBinding,
  systemContainer,
  systemPodSpec,
} from './addon.js'

// The names and the selector match the upstream manifest, so that --overwrite can take over an
// installation from it.
const name = 'metrics-server'
const namespace = 'kube-system'
const labels = { 'k8s-app': name }
const metadata = { name, namespace, labels }
const port = 10_250

const account: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: { name, namespace },
}

const readerRole = renderRole('system:aggregated-metrics-reader', [
  rbacRule('metrics.k8s.io', ['pods', 'nodes'], readVerbs),
])

const aggregationLabels = Object.fromEntries(
  ['view', 'edit', 'admin'].map((roleName) => [
    `rbac.authorization.k8s.io/aggregate-to-${roleName}`,
    'true',
  ]),
)

const permissions = [
  ...grantRole(
    account,
    renderRole(`system:${name}`, [
      rbacRule('', ['nodes/metrics'], ['get']),
      rbacRule('', ['pods', 'nodes'], readVerbs),
    ]),
  ),
  // An aggregated API delegates authentication and authorization to the API server.
  renderRoleBinding(
    account,
    renderRole('system:auth-delegator', []),
    `${name}:system:auth-delegator`,
  ),
  renderRoleBinding(
    account,
    renderRole('extension-apiserver-authentication-reader', [], namespace),
    `${name}-auth-reader`,
  ),
  { ...readerRole, metadata: { ...readerRole.metadata, labels: aggregationLabels } },
]

const renderProbe = (path: string): object => ({
  httpGet: { path, port: 'https', scheme: 'HTTPS' },
  timeoutSeconds: 3,
})

/**
 * While an aggregated API is down, no namespace can be deleted. So two replicas run on different
 * nodes.
 */
const renderDeployment = (cluster: Cluster): KubernetesObject => {
  const spread = {
    maxSkew: 1,
    labelSelector: { matchLabels: labels },
    matchLabelKeys: ['pod-template-hash'],
  }

  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: {
      replicas: Math.min(2, countSystemPodNodes(cluster)),
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 0, maxSurge: 1 } },
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          ...systemPodSpec(cluster),
          serviceAccountName: name,
          topologySpreadConstraints: [
            {
              ...spread,
              topologyKey: 'kubernetes.io/hostname',
              whenUnsatisfiable: 'DoNotSchedule',
            },
            {
              ...spread,
              topologyKey: 'topology.kubernetes.io/zone',
              whenUnsatisfiable: 'ScheduleAnyway',
            },
          ],
          containers: [
            {
              name,
              image: 'registry.k8s.io/metrics-server/metrics-server:v0.8.1',
              ...systemContainer,
              // The cluster CA issues the kubelet certificates for the node addresses, so TLS
              // verification stays on.
              args: [
                '--cert-dir=/tmp',
                `--secure-port=${port}`,
                '--kubelet-preferred-address-types=InternalIP',
                '--kubelet-use-node-status-port',
                '--metric-resolution=15s',
              ],
              env: environmentList(http2Environment(getTiming(cluster))),
              ports: [{ name: 'https', containerPort: port, protocol: 'TCP' }],
              // The Service needs a moment to stop routing to a terminating pod.
              lifecycle: { preStop: { sleep: { seconds: 2 } } },
              readinessProbe: { ...renderProbe('/readyz'), periodSeconds: 2, failureThreshold: 3 },
              livenessProbe: {
                ...renderProbe('/livez'),
                initialDelaySeconds: 30,
                failureThreshold: 6,
              },
              resources: { requests: { cpu: '50m', memory: '100Mi' } },
              volumeMounts: [{ name: 'tmp', mountPath: '/tmp' }],
            },
          ],
          volumes: [{ name: 'tmp', emptyDir: {} }],
        },
      },
    },
  }
}

/** metrics-server, for `kubectl top` and autoscalers. */
export const metricsServer: Addon = {
  isOn: ({ addons }) => addons?.metricsServer === true,
  objects: (cluster) => [
    account,
    ...permissions,
    renderDeployment(cluster),
    {
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata,
      spec: {
        maxUnavailable: 1,
        unhealthyPodEvictionPolicy: 'AlwaysAllow',
        selector: { matchLabels: labels },
      },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: {
        selector: labels,
        ports: [{ name: 'https', port: 443, protocol: 'TCP', targetPort: 'https' }],
      },
    },
    {
      apiVersion: 'apiregistration.k8s.io/v1',
      kind: 'APIService',
      metadata: { name: 'v1beta1.metrics.k8s.io', labels },
      spec: {
        group: 'metrics.k8s.io',
        version: 'v1beta1',
        service: { name, namespace },
        // Each pod signs its own certificate.
        insecureSkipTLSVerify: true,
        groupPriorityMinimum: 100,
        versionPriority: 100,
      },
    },
  ],
}
