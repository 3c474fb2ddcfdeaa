// The Kubernetes objects that run a control plane as pods in another cluster, the host cluster.

import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { type Cluster, type HostedControlPlane, hostedReplicas } from '../../../model/cluster.js'
import type { Timing } from '../../../model/timing.js'
import { drainSeconds } from '../../../render/api-server-shutdown.js'
import { mergeComponentParts } from '../../../render/control-plane-parts.js'
import { environmentList } from '../../../render/environment.js'
import { computeShortDigest, filesAnnotation } from '../../../render/files-annotation.js'
import { componentByBinary } from '../../../render/part.js'
import { http2Environment } from '../../../render/systemd.js'
import { controllerManagerPort, hostedCommand, schedulerPort } from './flags.js'
import {
  type HostedComponent,
  type HostedFiles,
  type HostedSecrets,
  hostedComponents,
  hostedFilesDir,
  hostedImages,
  hostedNamespace,
  hostedService,
} from './names.js'

/**
 * Annotation on every object with the digest of its declaration. A later run uses it to find
 * objects that are missing or differ.
 */
export const hostedDigest = 'quorate.dev/digest'

/** The user `nobody` of the images. Its group can read the files. */
const userId = 65_532

const componentLabels = (component: HostedComponent): Record<string, string> => ({
  'app.kubernetes.io/name': component,
})

const ownerLabels = (cluster: Cluster): Record<string, string> => ({
  'app.kubernetes.io/managed-by': 'quorate',
  'app.kubernetes.io/part-of': cluster.name,
})

const getSecurePort = (component: HostedComponent, cluster: Cluster): number =>
  ({
    'kube-apiserver': cluster.endpoint.port,
    'kube-controller-manager': controllerManagerPort,
    'kube-scheduler': schedulerPort,
  })[component]

const renderProbes = (component: HostedComponent): object => {
  const httpProbe = (path: string) => ({ httpGet: { path, port: 'https', scheme: 'HTTPS' } })
  const isApiServer = component === 'kube-apiserver'
  const livenessPath = isApiServer ? '/livez' : '/healthz'
  const readinessPath = isApiServer ? '/readyz' : '/healthz'

  return {
    // Allows a slow first start on a busy machine, with frequent probes so that a fast start is
    // noticed soon.
    startupProbe: {
      ...httpProbe(livenessPath),
      periodSeconds: 1,
      timeoutSeconds: 5,
      failureThreshold: 240,
    },
    livenessProbe: {
      ...httpProbe(livenessPath),
      periodSeconds: 10,
      timeoutSeconds: 15,
      failureThreshold: 8,
    },
    readinessProbe: {
      ...httpProbe(readinessPath),
      periodSeconds: 1,
      timeoutSeconds: 5,
      failureThreshold: 3,
    },
  }
}

const cpuRequests: Record<HostedComponent, string> = {
  'kube-apiserver': '250m',
  'kube-controller-manager': '200m',
  'kube-scheduler': '100m',
}

/**
 * Never two pods of one component on a node. Spread over zones if possible, but a failed zone must
 * not prevent a pod from starting.
 */
const renderPlacement = (component: HostedComponent): object => {
  const labelSelector = { matchLabels: componentLabels(component) }
  return {
    affinity: {
      podAntiAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { labelSelector, topologyKey: 'kubernetes.io/hostname' },
        ],
      },
      nodeAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [
          {
            weight: 100,
            preference: {
              matchExpressions: [
                { key: 'node-role.kubernetes.io/control-plane', operator: 'DoesNotExist' },
              ],
            },
          },
        ],
      },
    },
    topologySpreadConstraints: [
      {
        maxSkew: 1,
        topologyKey: 'topology.kubernetes.io/zone',
        whenUnsatisfiable: 'ScheduleAnyway',
        labelSelector,
        matchLabelKeys: ['pod-template-hash'],
      },
    ],
    tolerations: [
      { key: 'node-role.kubernetes.io/control-plane', operator: 'Exists', effect: 'NoSchedule' },
    ],
  }
}

/**
 * The parts of a container that change together in an upgrade, because another version can reject a
 * flag.
 */
export const renderVersionedContainer = (
  component: HostedComponent,
  cluster: Cluster,
  timing: Timing,
) => ({
  name: component,
  image: hostedImages(cluster)[component],
  imagePullPolicy: 'IfNotPresent',
  command: hostedCommand(component, cluster, timing),
})

const renderDeployment = (
  component: HostedComponent,
  cluster: Cluster,
  hosted: HostedControlPlane,
  timing: Timing,
  files: HostedFiles,
): KubernetesObject => {
  const isApiServer = component === 'kube-apiserver'
  const { environment, writes: writableDirs } = mergeComponentParts(
    cluster,
    componentByBinary[component],
  )
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: {
      name: component,
      namespace: hostedNamespace(cluster.name),
      labels: { ...componentLabels(component), ...ownerLabels(cluster) },
    },
    spec: {
      replicas: hostedReplicas(hosted),
      revisionHistoryLimit: 3,
      // Every proxy must have detected a new API server before the next one is stopped.
      minReadySeconds: isApiServer ? 5 : 0,
      selector: { matchLabels: componentLabels(component) },
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } },
      template: {
        metadata: {
          labels: { ...componentLabels(component), ...ownerLabels(cluster) },
          // Components read their keys only at start, so new keys replace the pods, one after
          // another.
          annotations: filesAnnotation(files),
        },
        spec: {
          automountServiceAccountToken: false,
          enableServiceLinks: false,
          priorityClassName: 'system-cluster-critical',
          terminationGracePeriodSeconds: isApiServer
            ? Math.ceil(timing.apiShutdownDelayMs / 1000) + drainSeconds
            : 10,
          securityContext: {
            runAsNonRoot: true,
            runAsUser: userId,
            runAsGroup: userId,
            fsGroup: userId,
            seccompProfile: { type: 'RuntimeDefault' },
          },
          ...renderPlacement(component),
          containers: [
            {
              ...renderVersionedContainer(component, cluster, timing),
              env: environmentList({ ...http2Environment(timing), ...environment }),
              ports: [
                {
                  name: 'https',
                  containerPort: getSecurePort(component, cluster),
                  protocol: 'TCP',
                },
              ],
              ...renderProbes(component),
              resources: { requests: { cpu: cpuRequests[component] } },
              securityContext: {
                allowPrivilegeEscalation: false,
                capabilities: { drop: ['ALL'] },
                readOnlyRootFilesystem: true,
              },
              volumeMounts: [
                { name: 'files', mountPath: hostedFilesDir, readOnly: true },
                ...writableDirs.map((mountPath, i) => ({ name: `writes-${i}`, mountPath })),
              ],
            },
          ],
          volumes: [
            { name: 'files', secret: { secretName: component, defaultMode: 0o440 } },
            ...writableDirs.map((_, i) => ({ name: `writes-${i}`, emptyDir: {} })),
          ],
        },
      },
    },
  }
}

const renderDisruptionBudget = (
  component: HostedComponent,
  cluster: Cluster,
): KubernetesObject => ({
  apiVersion: 'policy/v1',
  kind: 'PodDisruptionBudget',
  metadata: {
    name: component,
    namespace: hostedNamespace(cluster.name),
    labels: ownerLabels(cluster),
  },
  spec: { maxUnavailable: 1, selector: { matchLabels: componentLabels(component) } },
})

const renderSecret = (
  component: HostedComponent,
  cluster: Cluster,
  files: HostedFiles,
): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: {
    name: component,
    namespace: hostedNamespace(cluster.name),
    labels: ownerLabels(cluster),
  },
  type: 'Opaque',
  data: Object.fromEntries(
    Object.entries(files).map(([name, text]) => [name, Buffer.from(text).toString('base64')]),
  ),
})

/**
 * externalTrafficPolicy Local: a node of the host cluster forwards only to its own pod. With
 * Cluster, a healthy node would still forward to the pod of a dead node until the host cluster
 * detects the failure, which takes 50 s by default. With Local, the proxies' checks of /readyz on
 * each node decide, with the timing profile of the hosted cluster.
 */
const renderService = (
  cluster: Cluster,
  { service: desired }: HostedControlPlane,
): KubernetesObject => {
  const { port } = cluster.endpoint
  const https = { name: 'https', protocol: 'TCP', port, targetPort: 'https' }
  const common = { selector: componentLabels('kube-apiserver'), externalTrafficPolicy: 'Local' }

  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name: hostedService,
      namespace: hostedNamespace(cluster.name),
      labels: ownerLabels(cluster),
      ...(desired.type === 'LoadBalancer'
        ? { annotations: { 'metallb.io/loadBalancerIPs': desired.address } }
        : {}),
    },
    spec:
      desired.type === 'LoadBalancer'
        ? { type: 'LoadBalancer', allocateLoadBalancerNodePorts: false, ...common, ports: [https] }
        : { type: 'NodePort', ...common, ports: [{ ...https, nodePort: desired.port }] },
  }
}

const withDigest = (object: KubernetesObject): KubernetesObject => {
  const annotations = { ...object.metadata.annotations, [hostedDigest]: computeShortDigest(object) }
  return { ...object, metadata: { ...object.metadata, annotations } }
}

/**
 * All objects of one hosted cluster in the host cluster, in an order in which they can be applied.
 * Contains private keys.
 */
export const hostedObjects = (
  cluster: Cluster,
  hosted: HostedControlPlane,
  timing: Timing,
  secrets: HostedSecrets,
): KubernetesObject[] =>
  [
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: hostedNamespace(cluster.name), labels: ownerLabels(cluster) },
    },
    ...hostedComponents.map((component) => renderSecret(component, cluster, secrets[component])),
    renderService(cluster, hosted),
    ...hostedComponents.map((component) => renderDisruptionBudget(component, cluster)),
    ...hostedComponents.map((component) =>
      renderDeployment(component, cluster, hosted, timing, secrets[component]),
    ),
  ].map(withDigest)
