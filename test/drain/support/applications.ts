// Builds the state of a cluster with three nodes from applications, for the pure assessment.

import { groupReplicas } from '../../../src/drain/controllers.js'
import { listPinnedVolumes } from '../../../src/drain/volumes.js'

const anHourAgo = (): string => new Date(Date.now() - 3_600_000).toISOString()

const unready = (since: string, state: object) => ({
  phase: 'Running',
  conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: since }],
  containerStatuses: [{ name: 'c', restartCount: 0, ...state }],
})

const running = (since: string) => unready(since, { state: { running: { startedAt: since } } })

const statuses = {
  ready: () => ({ phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }),
  starting: () => running(new Date().toISOString()),
  standby: () => running(anHourAgo()),
  crashing: () =>
    unready(anHourAgo(), { restartCount: 9, lastState: { terminated: { exitCode: 1 } } }),
}

const defaultSpecs = {
  Deployment: { strategy: { rollingUpdate: { maxSurge: '25%', maxUnavailable: '25%' } } },
  StatefulSet: {
    podManagementPolicy: 'OrderedReady',
    updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 0 } },
  },
}

/** Each of `places` is a pod as `NODE [STATUS] [REVISION]`, such as `w-2 crashing new`. */
export const application = (kind: string, places: string[], fields = {}) => {
  const { name = 'app', metadata = {}, spec = {}, status = {}, pod = {} } = fields
  const apiVersion = kind === 'Job' ? 'batch/v1' : 'apps/v1'
  const owner = kind === 'Deployment' ? { kind: 'ReplicaSet', name: `${name}-abc` } : { kind, name }

  const pods = places.map((place, i) => {
    const [nodeName, state = 'ready', revision = 'old'] = place.split(' ')
    const labels = { app: name, 'pod-template-hash': 'abc', 'controller-revision-hash': revision }
    const ownerReferences = [{ apiVersion, ...owner, controller: true }]

    return {
      metadata: {
        name: `${name}-${i}`,
        uid: `${name}-${i}`,
        namespace: 'shop',
        labels,
        ownerReferences,
      },
      spec: { nodeName, ...(typeof pod === 'function' ? pod(i) : pod) },
      status: statuses[state](),
    }
  })

  const controller = {
    apiVersion,
    kind,
    metadata: { name, namespace: 'shop', generation: 1, ...metadata },
    spec: { replicas: pods.length, template: { metadata: {} }, ...defaultSpecs[kind], ...spec },
    status: {
      observedGeneration: 1,
      updatedReplicas: pods.length,
      currentRevision: 'old',
      updateRevision: 'old',
      ...status,
    },
  }

  return { name: `${kind} shop/${name}`, controller, pods }
}

export const inShop = (name: string, spec: object, status = {}) => ({
  metadata: { name, namespace: 'shop' },
  spec,
  status,
})

export const onNode = (node: string) => ({
  nodeSelectorTerms: [{ matchExpressions: [{ key: 'host', operator: 'In', values: [node] }] }],
})

/** Every node has two CPUs. A Service selects the application `app`. */
export const buildState = (applications, { claims = {}, ...objects } = {}) => {
  const pods = applications.flatMap((item) => item.pods)
  const controllers = new Map(applications.map(({ name, controller }) => [name, controller]))
  const boundClaims = new Map(
    Object.entries(claims).map(([name, claim]) => [
      `shop/${name}`,
      { accessModes: ['ReadWriteOnce'], ...claim },
    ]),
  )

  const nodes = ['w-1', 'w-2', 'w-3'].map((name) => ({
    metadata: { name, labels: { host: name, zone: 'a' } },
    status: { ...statuses.ready(), allocatable: { cpu: '2', pods: '110' } },
  }))

  return {
    nodes,
    pods,
    claims: boundClaims,
    volumes: listPinnedVolumes(boundClaims),
    replicas: groupReplicas(pods, controllers),
    services: [inShop('app', { selector: { app: 'app' } })],
    budgets: [],
    networkPolicies: [],
    leases: [],
    quotas: [],
    ...objects,
  }
}
