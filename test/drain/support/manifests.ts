// The Kubernetes objects of a scenario. Its namespace is also the prefix of its nodes and volumes,
// and the value of the label `scenario`, which keeps its pods on its own nodes.

import { isJob, type Scenario, type Workload } from './scenario.js'

export const goodImage = 'registry.example/app:1'
export const badImage = 'registry.example/app:missing'

/** Every pod requests this much CPU, except those of DaemonSets. */
export const slotMillicores = 100

export const getNodeName = (namespace: string, index: number): string => `${namespace}-w${index}`

const restartsForbidden = 'restarts-forbidden'

/** The objects that all scenarios share. */
export const sharedObjects = [
  {
    apiVersion: 'scheduling.k8s.io/v1',
    kind: 'PriorityClass',
    metadata: { name: 'high' },
    value: 1000,
  },
  {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'applications.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Application', plural: 'applications' },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: 'object' } },
        },
      ],
    },
  },
  {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingAdmissionPolicy',
    metadata: { name: restartsForbidden },
    spec: {
      matchConstraints: {
        objectSelector: { matchLabels: { restart: 'rejected' } },
        resourceRules: [
          {
            apiGroups: ['apps'],
            apiVersions: ['v1'],
            operations: ['CREATE', 'UPDATE'],
            resources: ['deployments'],
          },
        ],
      },
      validations: [
        {
          expression: `!('quorate.dev/restarted-at' in object.spec.template.metadata.annotations)`,
          message: 'only the release pipeline may change a pod template',
        },
      ],
    },
  },
  {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingAdmissionPolicyBinding',
    metadata: { name: restartsForbidden },
    spec: { policyName: restartsForbidden, validationActions: ['Deny'] },
  },
]

export const buildNamespace = (name: string) => ({
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: { name },
})

export const buildNode = (namespace: string, { zones }: Scenario, index: number) => {
  const name = getNodeName(namespace, index)
  const capacity = { cpu: '100', memory: '100Gi', pods: '110' }
  const labels = {
    scenario: namespace,
    'kubernetes.io/hostname': name,
    'kubernetes.io/arch': 'amd64',
    'kubernetes.io/os': 'linux',
    'topology.kubernetes.io/zone': zones?.[index],
  }

  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels },
    status: {
      capacity,
      allocatable: capacity,
      nodeInfo: { kubeletVersion: 'v1.37.0' },
      conditions: [{ type: 'Ready', status: 'True', lastHeartbeatTime: new Date().toISOString() }],
    },
  }
}

const selectNodes = (namespace: string, nodes: readonly number[]) => {
  const values = nodes.map((node) => getNodeName(namespace, node))
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values }]
  return { nodeSelectorTerms: [{ matchExpressions }] }
}

/** The claim of each replica. */
export const listClaimNames = ({ name, nodes, volume }: Workload): string[] =>
  volume && volume !== 'node-directory' ? nodes.map((_, index) => `data-${name}-${index}`) : []

const buildPodVolumes = (workload: Workload) => {
  if (workload.volume === 'node-directory')
    return [{ name: 'data', hostPath: { path: '/var/log' } }]
  if (workload.kind === 'StatefulSet') return []

  return listClaimNames(workload).map((claimName) => ({
    name: 'data',
    persistentVolumeClaim: { claimName },
  }))
}

const buildPodTemplate = (namespace: string, workload: Workload) => {
  const { name, kind, nodes, startMs = 0, stopMs = 0, condition, volume } = workload
  const isDaemon = kind === 'DaemonSet'
  const password = { name: 'PASSWORD', valueFrom: { secretKeyRef: { name, key: 'password' } } }
  const annotations: Record<string, string> = { 'start-ms': `${startMs}`, 'stop-ms': `${stopMs}` }
  const nodeAffinity = {
    requiredDuringSchedulingIgnoredDuringExecution: selectNodes(namespace, nodes),
  }

  const sameApplication = {
    labelSelector: { matchLabels: { app: name } },
    topologyKey: 'kubernetes.io/hostname',
  }
  const podAntiAffinity = workload.hasAntiAffinity && {
    requiredDuringSchedulingIgnoredDuringExecution: [sameApplication],
  }

  const container = {
    name: 'app',
    image: goodImage,
    env: condition === 'missing-key' ? [password] : [],
    resources: isDaemon ? {} : { requests: { cpu: `${slotMillicores}m` } },
    readinessProbe: isJob(workload) ? undefined : { tcpSocket: { port: 80 } },
    volumeMounts: volume ? [{ name: 'data', mountPath: '/data' }] : [],
  }

  return {
    metadata: { labels: { app: name }, annotations },
    spec: {
      nodeSelector: { scenario: namespace },
      affinity: isDaemon ? { nodeAffinity } : { podAntiAffinity },
      priorityClassName: workload.hasHighPriority ? 'high' : undefined,
      restartPolicy: isJob(workload) ? 'Never' : 'Always',
      containers: [container],
      volumes: buildPodVolumes(workload),
    },
  }
}

const claimSpec = {
  accessModes: ['ReadWriteOnce'],
  storageClassName: '',
  resources: { requests: { storage: '1Gi' } },
}

const buildSpecificFields = (workload: Workload) => {
  const { name, kind, nodes, strategy, updateStrategy, podManagementPolicy } = workload
  if (isJob(workload)) return { backoffLimit: workload.backoffLimit }

  const selector = { matchLabels: { app: name } }
  if (kind === 'DaemonSet') return { selector }

  const replicated = { selector, replicas: nodes.length, minReadySeconds: workload.minReadySeconds }
  if (kind === 'ReplicaSet') return replicated
  if (kind === 'Deployment') {
    return {
      ...replicated,
      strategy: strategy === 'Recreate' ? { type: strategy } : { rollingUpdate: strategy },
    }
  }

  const hasClaims = listClaimNames(workload).length > 0
  return {
    ...replicated,
    serviceName: name,
    podManagementPolicy,
    updateStrategy:
      updateStrategy === 'OnDelete' ? { type: updateStrategy } : { rollingUpdate: updateStrategy },
    volumeClaimTemplates: hasClaims ? [{ metadata: { name: 'data' }, spec: claimSpec }] : [],
  }
}

/** The controller of the pods. For a CronJob, that is its running Job. */
export const buildController = (namespace: string, workload: Workload) => ({
  apiVersion: isJob(workload) ? 'batch/v1' : 'apps/v1',
  kind: isJob(workload) ? 'Job' : workload.kind,
  metadata: {
    name: workload.name,
    namespace,
    labels: { restart: workload.restart },
    annotations: workload.optsOut ? { 'quorate.dev/drain': 'evict' } : {},
  },
  spec: { ...buildSpecificFields(workload), template: buildPodTemplate(namespace, workload) },
})

/** The CronJob or the custom resource that owns the controller, if any. */
export const buildOwner = (namespace: string, workload: Workload) => {
  const metadata = { name: workload.name, namespace }
  if (workload.hasOperator) return { apiVersion: 'example.com/v1', kind: 'Application', metadata }
  if (workload.kind !== 'CronJob') return undefined

  const jobTemplate = { spec: buildController(namespace, workload).spec }
  const spec = { schedule: '0 0 29 2 *', concurrencyPolicy: 'Forbid', jobTemplate }
  return { apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec }
}

const buildVolumeSource = (namespace: string, { volume }: Workload, node: number) => {
  if (volume === 'host-path') return { hostPath: { path: '/data' } }
  if (volume !== 'local') return { nfs: { server: 'storage.example', path: '/data' } }

  return { local: { path: '/data' }, nodeAffinity: { required: selectNodes(namespace, [node]) } }
}

const buildStorage = (namespace: string, workload: Workload) =>
  listClaimNames(workload).flatMap((name, index) => [
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `${namespace}-${name}`, labels: { scenario: namespace } },
      spec: {
        accessModes: claimSpec.accessModes,
        capacity: claimSpec.resources.requests,
        claimRef: { namespace, name },
        ...buildVolumeSource(namespace, workload, workload.nodes[index]),
      },
    },
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name, namespace },
      spec: { ...claimSpec, volumeName: `${namespace}-${name}` },
    },
  ])

/** The objects that exist before the controller of a workload. */
export const buildDependencies = (namespace: string, workload: Workload) => {
  const { name, hasService, budget, condition } = workload
  const metadata = { name, namespace }
  const labels = { app: name }

  const service = { spec: { selector: labels, ports: [{ port: 80 }] } }
  const secret = { stringData: { password: 'example' } }
  const disruptionBudget = { spec: { selector: { matchLabels: labels }, ...budget } }

  return [
    ...buildStorage(namespace, workload),
    hasService && { apiVersion: 'v1', kind: 'Service', metadata, ...service },
    condition === 'missing-key' && { apiVersion: 'v1', kind: 'Secret', metadata, ...secret },
    budget && {
      apiVersion: 'policy/v1',
      kind: 'PodDisruptionBudget',
      metadata,
      ...disruptionBudget,
    },
  ].filter(Boolean)
}

export const buildQuota = (namespace: string, pods: number) => ({
  apiVersion: 'v1',
  kind: 'ResourceQuota',
  metadata: { name: 'pods', namespace },
  spec: { hard: { pods } },
})
