// The Kubernetes objects of MetalLB, which quorate installs for `spec.loadBalancer`.

import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import { grantRole, rbacRule, readVerbs, renderRole } from './addon.js'
import { renderMetallbCrds } from './metallb-crds.js'

export const metallbVersion = 'v0.15.2'
export const metallbNamespace = 'metallb-system'
/**
 * Secret with the key for communication between the speakers. A step creates it once. If it were
 * part of the declaration, each apply would replace the key and disconnect the speakers from each
 * other.
 */
export const memberlistSecret = 'memberlist'
export const gossipPort = 7946
export const metricsPort = 7472

const namespace = metallbNamespace
const componentLabels = (component: string): Record<string, string> => ({
  app: 'metallb',
  component,
})

const renderRbac = (
  component: string,
  clusterRules: object[],
  namespaceRules: object[],
): KubernetesObject[] => {
  const account = {
    apiVersion: 'v1',
    kind: 'ServiceAccount',
    metadata: { name: component, namespace },
  }

  return [
    account,
    ...grantRole(account, renderRole(`${namespace}:${component}`, clusterRules)),
    ...grantRole(account, renderRole(component, namespaceRules, namespace)),
  ]
}

/** Read access to all configuration objects. MetalLB writes only their status. */
const readConfigRule = rbacRule(
  'metallb.io',
  [
    'ipaddresspools',
    'l2advertisements',
    'bgpadvertisements',
    'bgppeers',
    'bfdprofiles',
    'communities',
  ],
  readVerbs,
)

const writeEventsRule = rbacRule('', ['events'], ['create', 'patch'])

const controllerRbac = renderRbac(
  'controller',
  [
    rbacRule('', ['services', 'namespaces'], readVerbs),
    rbacRule('', ['nodes'], ['list', 'watch']),
    rbacRule('', ['services/status'], ['update', 'patch']),
    writeEventsRule,
  ],
  [
    readConfigRule,
    rbacRule('metallb.io', ['ipaddresspools/status'], ['update', 'patch']),
    rbacRule('', ['secrets', 'configmaps'], readVerbs),
  ],
)

const speakerRbac = renderRbac(
  'speaker',
  [
    rbacRule('', ['services', 'endpoints', 'nodes', 'namespaces'], readVerbs),
    rbacRule('discovery.k8s.io', ['endpointslices'], readVerbs),
    rbacRule('metallb.io', ['servicel2statuses', 'servicel2statuses/status'], ['*']),
    writeEventsRule,
  ],
  [
    readConfigRule,
    rbacRule('', ['pods', 'secrets', 'configmaps'], readVerbs),
    rbacRule('metallb.io', ['servicebgpstatuses', 'servicebgpstatuses/status'], ['*']),
  ],
)

const renderProbe = (periodSeconds: number, failureThreshold: number): object => ({
  httpGet: { path: '/metrics', port: 'metrics' },
  periodSeconds,
  timeoutSeconds: 2,
  failureThreshold,
})

const probes = {
  readinessProbe: renderProbe(2, 3),
  livenessProbe: { ...renderProbe(10, 6), initialDelaySeconds: 30 },
}

/**
 * One replica is sufficient, because it only assigns addresses. Announced addresses stay announced
 * without it. Its webhooks, which validate pools, are off: they would need a certificate, and would
 * reject every change while the only pod is down. quorate validates the pools of the cluster file
 * itself.
 */
const controller: KubernetesObject = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'controller', namespace, labels: componentLabels('controller') },
  spec: {
    replicas: 1,
    revisionHistoryLimit: 3,
    selector: { matchLabels: componentLabels('controller') },
    template: {
      metadata: { labels: componentLabels('controller') },
      spec: {
        priorityClassName: 'system-cluster-critical',
        serviceAccountName: 'controller',
        terminationGracePeriodSeconds: 0,
        nodeSelector: { 'kubernetes.io/os': 'linux' },
        securityContext: {
          runAsNonRoot: true,
          runAsUser: 65534,
          fsGroup: 65534,
          seccompProfile: { type: 'RuntimeDefault' },
        },
        containers: [
          {
            name: 'controller',
            image: `quay.io/metallb/controller:${metallbVersion}`,
            imagePullPolicy: 'IfNotPresent',
            args: [`--port=${metricsPort}`, '--log-level=info', '--webhook-mode=disabled'],
            ports: [{ name: 'metrics', containerPort: metricsPort }],
            ...probes,
            securityContext: {
              allowPrivilegeEscalation: false,
              capabilities: { drop: ['ALL'] },
              readOnlyRootFilesystem: true,
            },
          },
        ],
      },
    },
  },
}

const envFromField = (name: string, fieldPath: string): object => ({
  name,
  valueFrom: { fieldRef: { fieldPath } },
})

/**
 * Runs on every node with ordinary pods and responds to ARP for the addresses of its node. The
 * speakers detect a failed speaker within seconds, without the API.
 */
const speaker: KubernetesObject = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name: 'speaker', namespace, labels: componentLabels('speaker') },
  spec: {
    selector: { matchLabels: componentLabels('speaker') },
    template: {
      metadata: { labels: componentLabels('speaker') },
      spec: {
        priorityClassName: 'system-node-critical',
        serviceAccountName: 'speaker',
        hostNetwork: true,
        terminationGracePeriodSeconds: 2,
        nodeSelector: { 'kubernetes.io/os': 'linux' },
        containers: [
          {
            name: 'speaker',
            image: `quay.io/metallb/speaker:${metallbVersion}`,
            imagePullPolicy: 'IfNotPresent',
            args: [`--port=${metricsPort}`, '--log-level=info'],
            env: [
              envFromField('METALLB_NODE_NAME', 'spec.nodeName'),
              envFromField('METALLB_POD_NAME', 'metadata.name'),
              envFromField('METALLB_HOST', 'status.hostIP'),
              envFromField('METALLB_ML_BIND_ADDR', 'status.podIP'),
              { name: 'METALLB_ML_LABELS', value: 'app=metallb,component=speaker' },
              { name: 'METALLB_ML_SECRET_KEY_PATH', value: '/etc/ml_secret_key' },
            ],
            ports: [
              { name: 'metrics', containerPort: metricsPort },
              { name: 'gossip-tcp', containerPort: gossipPort },
              { name: 'gossip-udp', containerPort: gossipPort, protocol: 'UDP' },
            ],
            ...probes,
            securityContext: {
              allowPrivilegeEscalation: false,
              capabilities: { add: ['NET_RAW'], drop: ['ALL'] },
              readOnlyRootFilesystem: true,
            },
            volumeMounts: [
              { name: 'memberlist', mountPath: '/etc/ml_secret_key', readOnly: true },
              { name: 'exclude', mountPath: '/etc/metallb', readOnly: true },
            ],
          },
        ],
        volumes: [
          { name: 'memberlist', secret: { secretName: memberlistSecret, defaultMode: 0o440 } },
          { name: 'exclude', configMap: { name: 'metallb-excludel2' } },
        ],
      },
    },
  },
}

/** Interfaces of pods and other software, where outside clients cannot receive a response. */
const excludedInterfaces: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'metallb-excludel2', namespace },
  data: {
    'excludel2.yaml': `announcedInterfacesToExclude: ${JSON.stringify(['^lo$', '^cni', '^veth', '^docker', '^virbr', '^cali', '^flannel', '^tunl', '^kube-'])}\n`,
  },
}

const poolObjects = (addresses: readonly string[]): KubernetesObject[] => [
  {
    apiVersion: 'metallb.io/v1beta1',
    kind: 'IPAddressPool',
    metadata: { name: 'quorate', namespace },
    spec: { addresses: [...addresses], autoAssign: true },
  },
  {
    apiVersion: 'metallb.io/v1beta1',
    kind: 'L2Advertisement',
    metadata: { name: 'quorate', namespace },
    spec: { ipAddressPools: ['quorate'] },
  },
]

/** MetalLB in layer-2 mode with the cluster file's address pool. Empty without a pool. */
export const metallbObjects = (cluster: Cluster): KubernetesObject[] => {
  if (!cluster.loadBalancer) return []

  const privileged = { 'pod-security.kubernetes.io/enforce': 'privileged' }
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels: privileged } },
    ...renderMetallbCrds(),
    ...controllerRbac,
    ...speakerRbac,
    excludedInterfaces,
    controller,
    speaker,
    ...poolObjects(cluster.loadBalancer.addressPool),
  ]
}
