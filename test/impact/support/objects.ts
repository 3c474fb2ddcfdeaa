// Builds small clusters for predictions.

import { collections } from '../../../src/impact/read.js'

export const hostname = 'kubernetes.io/hostname'
export const zone = 'topology.kubernetes.io/zone'
export const unreachable = 'node.kubernetes.io/unreachable'

const conditions = (status: string) => [{ type: 'Ready', status }]

/** The first letter of the name is the zone. */
export const node = (name: string, { labels = {}, spec = {}, ready = 'True' } = {}) => ({
  metadata: { name, labels: { [hostname]: name, [zone]: name[0], ...labels } },
  spec,
  status: { conditions: conditions(ready), allocatable: { cpu: '2', memory: '4Gi', pods: '110' } },
})

export const tolerating = (tolerationSeconds?: number) => ({
  tolerations: [{ key: unreachable, operator: 'Exists', effect: 'NoExecute', tolerationSeconds }],
})

export const ownedBy = (kind: string, name: string, apiVersion = 'apps/v1') => ({
  ownerReferences: [{ apiVersion, kind, name, controller: true }],
})

/** A pod of the Deployment `app`, unless `metadata` names another owner. */
export const pod = (app: string, nodeName: string, spec = {}, metadata = {}, ready = 'True') => ({
  metadata: {
    name: `${app}-${nodeName}`,
    namespace: 'shop',
    labels: { app, 'pod-template-hash': 'abc' },
    ...ownedBy('ReplicaSet', `${app}-abc`),
    ...metadata,
  },
  spec: { nodeName, ...tolerating(300), ...spec },
  status: { phase: 'Running', conditions: conditions(ready) },
})

export const staticPod = (component: string, nodeName: string, command: string[] = []) =>
  pod(
    component,
    nodeName,
    { containers: [{ command: [component, ...command] }] },
    {
      namespace: 'kube-system',
      labels: { component },
      annotations: { 'kubernetes.io/config.mirror': 'hash' },
      ...ownedBy('Node', nodeName, 'v1'),
    },
  )

export const requesting = (requests: object) => ({ containers: [{ resources: { requests } }] })

export const nodesWith = (key: string, ...values: string[]) => ({
  nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values }] }],
})

const requiredTerms =
  (kind: string) =>
  (app: string, topologyKey: string, fields = {}) => ({
    affinity: {
      [kind]: {
        requiredDuringSchedulingIgnoredDuringExecution: [
          { labelSelector: { matchLabels: { app } }, topologyKey, ...fields },
        ],
      },
    },
  })

export const near = requiredTerms('podAffinity')
export const awayFrom = requiredTerms('podAntiAffinity')

export const spreading = (app: string, topologyKey: string, fields = {}) => ({
  topologySpreadConstraints: [
    {
      maxSkew: 1,
      topologyKey,
      whenUnsatisfiable: 'DoNotSchedule',
      labelSelector: { matchLabels: { app } },
      ...fields,
    },
  ],
})

export const claiming = (claimName: string) => ({
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
})

/** The claim `data` and its volume. */
export const volume = (spec: object, labels = {}) => ({
  persistentVolumeClaims: [
    { metadata: { name: 'data', namespace: 'shop' }, spec: { volumeName: 'pv' } },
  ],
  persistentVolumes: [
    { metadata: { name: 'pv', labels }, spec: { accessModes: ['ReadWriteOnce'], ...spec } },
  ],
})

export const service = (name: string, selector: object = { app: name }, namespace = 'shop') => ({
  metadata: { name, namespace },
  spec: { selector },
})

/** All kinds are readable. By default, there are two nodes in zone a and one in zone b. */
export const cluster = (pods: object[], objects = {}) => ({
  ...Object.fromEntries(Object.keys(collections).map((kind) => [kind, []])),
  nodes: ['a1', 'a2', 'b1'].map((name) => node(name)),
  namespaces: [{ metadata: { name: 'shop', labels: { team: 'sales' } } }],
  pods,
  ...objects,
})
