// Workloads that differ in what a lost node means for them, in a lab with w-1 and w-2 in zone a,
// and w-3 and the control plane in zone b.

import { defaults } from '../../../src/config/defaults.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { TestCa } from '../../client/support/certificates.js'
import {
  awayFrom,
  claiming,
  hostname,
  near,
  nodesWith,
  spreading,
  tolerating,
  zone,
} from '../../impact/support/objects.js'

export interface Workload {
  name: string
  kind?: 'Deployment' | 'StatefulSet' | 'DaemonSet' | 'Pod'
  /** The nodes of its replicas. Default: w-1. */
  on?: string[]
  spec?: object
  container?: object
  labels?: Record<string, string>
}

const everyWorker = ['w-1', 'w-2', 'w-3']
const controlPlaneToleration = { key: 'node-role.kubernetes.io/control-plane', operator: 'Exists' }

/** Shorter than the cluster's default, which keeps the test short. */
const quickEviction = tolerating(10)

const onlyOn = (...nodes: string[]) => ({
  affinity: {
    nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: nodesWith(hostname, ...nodes) },
  },
})

const webhookServer = {
  spec: { volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] },
  container: {
    args: ['webhook', '--port=8443', '--tls-cert-file=/tls/crt', '--tls-private-key-file=/tls/key'],
    readinessProbe: { httpGet: { path: '/readyz', port: 8443, scheme: 'HTTPS' }, periodSeconds: 1 },
    volumeMounts: [{ name: 'tls', mountPath: '/tls' }],
  },
}

/** Two pods that request `largeMemory` must not fit on one node. */
export const listWorkloads = (largeMemory: string): Workload[] => {
  const large = { resources: { requests: { memory: largeMemory } } }
  const hostPort = { ports: [{ containerPort: 80, hostPort: 8099 }] }
  const tolerations = [...quickEviction.tolerations, controlPlaneToleration]

  return [
    { name: 'anti-host', on: everyWorker, spec: awayFrom('anti-host', hostname) },
    { name: 'spread', on: everyWorker, spec: spreading('spread', hostname) },
    {
      name: 'spread-honor',
      on: everyWorker,
      spec: spreading('spread-honor', hostname, { nodeTaintsPolicy: 'Honor' }),
    },
    { name: 'host-port', on: everyWorker, container: hostPort },
    { name: 'filler', on: ['w-2', 'w-3'], container: large, spec: onlyOn('w-2', 'w-3') },
    { name: 'anti-zone', on: ['w-1', 'w-3'], spec: awayFrom('anti-zone', zone) },
    { name: 'single' },
    { name: 'default-toleration', spec: { tolerations: [] } },
    { name: 'long-toleration', spec: tolerating(45) },
    { name: 'endless-toleration', spec: tolerating() },
    { name: 'large', container: large },
    { name: 'tainted', spec: onlyOn('w-1', 'cp-1') },
    { name: 'tolerant', spec: { ...onlyOn('w-1', 'cp-1'), tolerations } },
    { name: 'zone-selector', spec: { nodeSelector: { [zone]: 'a' } } },
    { name: 'zonal-volume', spec: claiming('zonal') },
    { name: 'single-pod-volume', spec: claiming('single-pod') },
    { name: 'stateful', kind: 'StatefulSet' },
    { name: 'local-volume', kind: 'StatefulSet', spec: claiming('local') },
    { name: 'follower', spec: near('long-toleration', hostname) },
    { name: 'stuck-follower', spec: near('local-volume', hostname) },
    { name: 'bare', kind: 'Pod' },
    { name: 'daemon', kind: 'DaemonSet', spec: { nodeSelector: { [hostname]: 'w-1' } } },
    { name: 'hook', ...webhookServer },
    { name: 'delayed', labels: { 'guarded-by': 'hook' } },
    { name: 'own-hook', ...webhookServer, labels: { 'guarded-by': 'own-hook' } },
    { name: 'rejected', labels: { 'guarded-by': 'own-hook' } },
  ]
}

export const renderWorkload = (workload: Workload, namespace: string): object => {
  const { name, kind = 'Deployment', on = ['w-1'] } = workload
  const labels = { app: name, ...workload.labels }
  const container = { name, image: agnhostImage(defaults), args: ['pause'], ...workload.container }
  const spec = {
    terminationGracePeriodSeconds: 1,
    containers: [container],
    ...quickEviction,
    ...workload.spec,
  }

  const metadata = { name, namespace, labels }
  if (kind === 'Pod') return { apiVersion: 'v1', kind, metadata, spec }

  const replicas = kind === 'DaemonSet' ? undefined : on.length
  const template = { metadata: { labels }, spec }
  const selector = { matchLabels: { app: name } }
  return { apiVersion: 'apps/v1', kind, metadata, spec: { replicas, selector, template } }
}

const renderVolume = (namespace: string, name: string, accessMode: string, nodes?: object) => {
  const volumeName = `${namespace}-${name}`
  const common = { accessModes: [accessMode], storageClassName: '' }
  const size = { storage: '1Mi' }

  return [
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: volumeName },
      spec: {
        ...common,
        capacity: size,
        hostPath: { path: '/var/tmp' },
        nodeAffinity: nodes && { required: nodes },
        claimRef: { namespace, name },
      },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name, namespace },
      spec: { ...common, volumeName, resources: { requests: size } },
    },
  ]
}

const webhookNames = ['hook', 'own-hook']
const toBase64 = (text: string): string => Buffer.from(text).toString('base64')

/** What the workloads need first, and the webhooks, which need their pods. */
export const renderSurroundings = async (namespace: string) => {
  const issuer = await TestCa.make()
  const dns = webhookNames.map((name) => `${name}.${namespace}.svc`)
  const { cert, key } = await issuer.leaf('webhook', { dns })

  const prerequisites = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'tls', namespace },
      data: { crt: toBase64(cert), key: toBase64(key) },
    },
    ...renderVolume(namespace, 'local', 'ReadWriteOnce', nodesWith(hostname, 'w-1')),
    ...renderVolume(namespace, 'zonal', 'ReadWriteOnce', nodesWith(zone, 'a')),
    ...renderVolume(namespace, 'single-pod', 'ReadWriteOncePod'),
    ...webhookNames.map((name) => ({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name, namespace },
      spec: { selector: { app: name }, ports: [{ port: 443, targetPort: 8443 }] },
    })),
  ]

  const webhooks = {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: namespace },
    webhooks: webhookNames.map((name) => ({
      name: `${name}.example.com`,
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      timeoutSeconds: 3,
      clientConfig: { service: { name, namespace, path: '/pods' }, caBundle: toBase64(issuer.ca) },
      namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
      objectSelector: { matchLabels: { 'guarded-by': name } },
      rules: [
        { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
      ],
    })),
  }

  return { prerequisites, webhooks }
}
