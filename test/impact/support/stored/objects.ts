// Objects as an API server stores them in a running cluster: with defaults, status and managed
// fields, and so with their real size.

import { createHash } from 'node:crypto'
import type { KubernetesObject } from '../../../../src/client/kubernetes-object.js'

type Labels = Record<string, string>

export const zoneLabel = 'topology.kubernetes.io/zone'
export const hostnameLabel = 'kubernetes.io/hostname'
/** It is in every place where users keep passwords. */
export const secret = 'correct-horse-battery-staple'

const time = '2026-01-01T00:00:00Z'

export const hash = (text: string): string => createHash('sha256').update(text).digest('hex')

const toUid = (text: string): string =>
  hash(text).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5')

const listEntries = (value: object): [string, object][] => {
  if (!Array.isArray(value)) {
    return Object.entries(value).map(([name, child]) => [`f:${name}`, listFields(child)])
  }

  return value
    .filter((item) => item.name ?? item.type)
    .map((item) => [`k:{"name":"${item.name ?? item.type}"}`, { '.': {}, ...listFields(item) }])
}

/** Most parts are shared by all pods. */
const fieldsCache = new WeakMap<object, object>()

/** The format FieldsV1, which names every field that a manager has set. */
const listFields = (value: unknown): object => {
  if (typeof value !== 'object' || value === null) return {}

  const fields = fieldsCache.get(value) ?? Object.fromEntries(listEntries(value))
  fieldsCache.set(value, fields)
  return fields
}

export const buildObject = (
  apiVersion: string,
  kind: string,
  metadata: KubernetesObject['metadata'],
  { status, ...body }: Record<string, unknown> = {},
): KubernetesObject => {
  const toManagedFields = (manager: string, fields: object): object => ({
    manager,
    operation: 'Update',
    apiVersion,
    time,
    fieldsType: 'FieldsV1',
    fieldsV1: listFields(fields),
  })

  const managedFields = [
    toManagedFields('kube-controller-manager', { metadata, ...body }),
    toManagedFields('kubelet', { status }),
  ]
  const uid = toUid(`${kind}/${metadata.namespace}/${metadata.name}`)

  return {
    apiVersion,
    kind,
    metadata: { ...metadata, uid, creationTimestamp: time, managedFields },
    ...body,
    ...(status ? { status } : {}),
  }
}

export const buildNode = (name: string, labels: Labels): KubernetesObject => {
  const resources = { cpu: '16', memory: '65536Mi', pods: '110', 'ephemeral-storage': '200Gi' }
  const conditions = ['MemoryPressure', 'DiskPressure', 'PIDPressure', 'Ready'].map((type) => ({
    type,
    status: type === 'Ready' ? 'True' : 'False',
    lastHeartbeatTime: time,
    lastTransitionTime: time,
    reason: `Kubelet${type}`,
    message: 'kubelet is posting its status',
  }))

  const images = Array.from({ length: 30 }, (_, index) => ({
    names: [
      `registry.example.com/image-${index}@sha256:${hash(`image-${index}`)}`,
      `registry.example.com/image-${index}:v1.2.3`,
    ],
    sizeBytes: 100_000_000,
  }))

  const nodeInfo = { kubeletVersion: 'v1.37.3', machineID: hash(name), bootID: toUid(name) }
  return buildObject(
    'v1',
    'Node',
    { name, labels: { [hostnameLabel]: name, 'kubernetes.io/os': 'linux', ...labels } },
    {
      spec: {},
      status: { capacity: resources, allocatable: resources, conditions, images, nodeInfo },
    },
  )
}

const tokenMount = {
  name: 'kube-api-access',
  readOnly: true,
  mountPath: '/var/run/secrets/kubernetes.io/serviceaccount',
}

const tokenVolume = {
  name: tokenMount.name,
  projected: {
    defaultMode: 420,
    sources: [
      { serviceAccountToken: { expirationSeconds: 3607, path: 'token' } },
      { configMap: { name: 'kube-root-ca.crt', items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
    ],
  },
}

const probe = {
  httpGet: { path: '/healthz', port: 8080, httpHeaders: [{ name: 'Token', value: secret }] },
  timeoutSeconds: 1,
  periodSeconds: 10,
  successThreshold: 1,
  failureThreshold: 3,
}

const resources = { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory: '512Mi' } }

const buildContainer = (name: string, variableCount: number) => ({
  name,
  image: `registry.example.com/${name}:v1.2.3`,
  args: ['--listen=:8080', `--password=${secret}`],
  ports: [{ name, containerPort: 8080, protocol: 'TCP' }],
  env: Array.from({ length: variableCount }, (_, i) => ({ name: `SETTING_${i}`, value: secret })),
  resources,
  volumeMounts: [tokenMount],
  livenessProbe: probe,
  readinessProbe: probe,
  terminationMessagePath: '/dev/termination-log',
  terminationMessagePolicy: 'File',
  imagePullPolicy: 'IfNotPresent',
})

const containers = [buildContainer('app', 10), buildContainer('proxy', 3)]

const defaultTolerations = ['not-ready', 'unreachable'].map((name) => ({
  key: `node.kubernetes.io/${name}`,
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds: 300,
}))

/** A pod spec with an application and a sidecar. */
export const buildPodSpec = ({ volumes = [], ...fields }: { volumes?: object[] } = {}): object => ({
  containers,
  volumes: [...volumes, tokenVolume],
  restartPolicy: 'Always',
  terminationGracePeriodSeconds: 30,
  dnsPolicy: 'ClusterFirst',
  serviceAccountName: 'default',
  schedulerName: 'default-scheduler',
  tolerations: defaultTolerations,
  priority: 0,
  preemptionPolicy: 'PreemptLowerPriority',
  ...fields,
})

const podConditions = [
  'PodReadyToStartContainers',
  'Initialized',
  'Ready',
  'ContainersReady',
  'PodScheduled',
].map((type) => ({ type, status: 'True', lastProbeTime: null, lastTransitionTime: time }))

export const buildReadyPod = (
  metadata: KubernetesObject['metadata'],
  spec: object,
  owner?: { kind: string; name: string },
): KubernetesObject => {
  const containerStatuses = containers.map(({ name, image }) => ({
    name,
    state: { running: { startedAt: time } },
    ready: true,
    restartCount: 0,
    image,
    imageID: `${image}@sha256:${hash(image)}`,
    containerID: `containerd://${hash(`${metadata.name}/${name}`)}`,
    started: true,
    resources,
    volumeMounts: [tokenMount],
  }))

  const ownerReferences = owner && [
    { apiVersion: 'apps/v1', ...owner, uid: toUid(owner.name), controller: true },
  ]
  const annotations = { 'checksum/config': hash(metadata.name), 'example.com/token': secret }
  const status = { phase: 'Running', conditions: podConditions, startTime: time, containerStatuses }

  return buildObject('v1', 'Pod', { ...metadata, annotations, ownerReferences }, { spec, status })
}
