// The "probe" DaemonSet and its Service: one test pod on every node that runs workloads. Health
// checks connect from the networks of these pods to test DNS, pod networking and Services.

import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getVersionDetails, parseVersion } from '../config/versions.js'
import { isDualStack } from '../features/dual-stack/model.js'
import { type Cluster, controlPlanes } from '../model/cluster.js'
import { getRoleTaints } from './kubeadm.js'

/** The image of Kubernetes' end-to-end tests. */
export const agnhostImage = ({ kubernetesVersion }: Pick<Cluster, 'kubernetesVersion'>): string =>
  `registry.k8s.io/e2e-test-images/agnhost:${getVersionDetails(kubernetesVersion).agnhost}`

export const probeNamespace = 'quorate-system'
export const probeName = 'probe'
export const probePort = 8080

const labels = { 'app.kubernetes.io/name': probeName, 'app.kubernetes.io/managed-by': 'quorate' }

/**
 * Users reserve workers with taints, and their pods need the network as much as others, so the
 * probe tolerates every taint that only affects scheduling. Then only this affinity keeps it off
 * dedicated control planes. It must not tolerate NoExecute: that is how a reboot evicts it.
 */
const buildPlacement = (cluster: Cluster) => {
  const tolerations = [{ operator: 'Exists', effect: 'NoSchedule' }]
  const schedulable = controlPlanes(cluster).filter(
    (machine) => getRoleTaints(cluster, machine).length === 0,
  )
  if (schedulable.length === controlPlanes(cluster).length) return { tolerations }

  const nodeSelectorTerms = [
    { key: 'node-role.kubernetes.io/control-plane', operator: 'DoesNotExist' },
    ...(schedulable.length > 0
      ? [
          {
            key: 'kubernetes.io/hostname',
            operator: 'In',
            values: schedulable.map(({ name }) => name),
          },
        ]
      : []),
  ].map((expression) => ({ matchExpressions: [expression] }))

  return {
    tolerations,
    affinity: {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
    },
  }
}

export const probePodSpec = (cluster: Cluster): object => ({
  automountServiceAccountToken: false,
  enableServiceLinks: false,
  terminationGracePeriodSeconds: 3,
  nodeSelector: { 'kubernetes.io/os': 'linux' },
  ...buildPlacement(cluster),
  securityContext: {
    runAsNonRoot: true,
    runAsUser: 65534,
    runAsGroup: 65534,
    seccompProfile: { type: 'RuntimeDefault' },
  },
  containers: [
    {
      name: probeName,
      image: agnhostImage(cluster),
      imagePullPolicy: 'IfNotPresent',
      // Every pod can reach this server, so it only returns its name, for any request. `netexec`
      // takes commands, and both it and `serve-hostname` serve Go's /debug/pprof.
      args: ['porter'],
      env: [
        {
          name: `SERVE_PORT_${probePort}`,
          valueFrom: { fieldRef: { apiVersion: 'v1', fieldPath: 'metadata.name' } },
        },
      ],
      ports: [{ name: 'http', containerPort: probePort, protocol: 'TCP' }],
      // The Service needs a moment to drop a terminating pod. Before 1.30, a hook needs a binary to
      // sleep.
      ...(parseVersion(cluster.kubernetesVersion).minor < 30
        ? {}
        : { lifecycle: { preStop: { sleep: { seconds: 2 } } } }),
      readinessProbe: {
        httpGet: { path: '/healthz', port: 'http' },
        periodSeconds: 1,
        failureThreshold: 2,
      },
      resources: { requests: { cpu: '10m', memory: '16Mi' }, limits: { memory: '64Mi' } },
      securityContext: {
        allowPrivilegeEscalation: false,
        readOnlyRootFilesystem: true,
        capabilities: { drop: ['ALL'] },
      },
    },
  ],
})

/** The pods have no token and no permissions. */
export const probeObjects = (cluster: Cluster): KubernetesObject[] => [
  {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: {
      name: probeNamespace,
      labels: { 'pod-security.kubernetes.io/enforce': 'restricted' },
    },
  },
  {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { name: probeName, namespace: probeNamespace, labels },
    spec: {
      selector: { matchLabels: labels },
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: '50%' } },
      template: {
        metadata: { labels },
        spec: probePodSpec(cluster),
      },
    },
  },
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: probeName, namespace: probeNamespace, labels },
    spec: {
      selector: labels,
      ports: [{ name: 'http', port: 80, targetPort: 'http', protocol: 'TCP' }],
      ...(isDualStack(cluster) ? { ipFamilyPolicy: 'RequireDualStack' } : {}),
    },
  },
]
