import { expect, it } from 'vitest'
import { parseMilliValue } from '../../src/base/quantity.js'
import { predictLosses } from '../../src/drain/losses.js'
import { near, spreading } from '../impact/support/objects.js'

const conditions = (status = 'True') => [{ type: 'Ready', status }]

const node = (name, { spec = {}, ready = 'True' } = {}) => ({
  metadata: { name, labels: { host: name, zone: 'a', cores: '4' } },
  spec,
  status: { conditions: conditions(ready), allocatable: { cpu: '2', memory: '4Gi', pods: '110' } },
})

const pod = (app, nodeName, spec = {}, ready = 'True') => ({
  metadata: {
    name: `${app}-${nodeName}`,
    namespace: 'shop',
    labels: { app, 'pod-template-hash': 'abc' },
    ownerReferences: [{ kind: 'ReplicaSet', name: `${app}-abc`, controller: true }],
  },
  spec: { nodeName, ...spec },
  status: { phase: 'Running', conditions: conditions(ready) },
})

const terms = (key, operator, ...values) => ({
  nodeSelectorTerms: [{ matchExpressions: [{ key, operator, values }] }],
})

const affinity = (...term) => ({
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms(...term) } },
})

const antiAffinity = (app, overrides = {}) => ({
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { labelSelector: { matchLabels: { app } }, topologyKey: 'host', ...overrides },
      ],
    },
  },
})

const requesting = (requests) => ({ containers: [{ resources: { requests } }] })
const hostPort = (overrides = {}) => ({ containers: [{ ports: [{ hostPort: 80, ...overrides }] }] })
const tainted = { spec: { taints: [{ key: 'dedicated', value: 'db', effect: 'NoSchedule' }] } }
const sharedSelector = { labelSelector: { matchLabels: { 'pod-template-hash': 'abc' } } }
const pinned = { nodeSelector: { host: 'w-1' } }
const claim = { volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] }
const localVolume = { claim: 'shop/data', nodes: terms('host', 'In', 'w-1'), isLocal: true }

const predict = (
  pods,
  { other: otherNode = {}, volumes = [], kind = 'drain', leaving = ['w-1'], staying = [] } = {},
) =>
  predictLosses(
    { nodes: [node('w-1'), node('w-2', otherNode)], pods, volumes },
    leaving,
    kind,
    staying,
  )

it.each([
  ['not selected by its nodeSelector', pinned],
  ['not selected by its node affinity', affinity('cores', 'Gt', '8')],
  ['taint dedicated', { tolerations: [{ key: 'dedicated', value: 'web' }] }, undefined, tainted],
  ['cordoned', {}, undefined, { spec: { unschedulable: true } }],
  ['not Ready', {}, undefined, { ready: 'Unknown' }],
  ['insufficient cpu', requesting({ cpu: '1100m' }), requesting({ cpu: '1' })],
  ['insufficient example.com/gpu', requesting({ 'example.com/gpu': '1' })],
  ['host port 80/TCP in use', hostPort(), hostPort({ hostIP: '10.0.0.1' })],
  ['pod anti-affinity', antiAffinity('other'), {}],
  ['pod anti-affinity', {}, antiAffinity('web')],
  ['pod affinity', near('db', 'host'), {}],
  ['topology spread over host', spreading('other', 'host', sharedSelector), {}],
  ['no access to the volume of claim shop/data', claim],
])(
  'names the application if the other node is ruled out: %s',
  (reason, spec, neighbour, otherNode) => {
    const pods = [pod('web', 'w-1', spec), ...(neighbour ? [pod('other', 'w-2', neighbour)] : [])]

    expect(predict(pods, { other: otherNode, volumes: [localVolume] })).toMatchObject([
      {
        loses: 'replica',
        application: 'Deployment shop/web',
        problem: { machine: 'w-1', data: { why: `w-2: ${reason}` } },
      },
    ])
  },
)

it.each([
  ['it tolerates the taint', { tolerations: [{ key: 'dedicated', value: 'db' }] }, {}, tainted],
  ['its node affinity matches', affinity('cores', 'Lt', '8'), {}],
  [
    'it fits exactly',
    requesting({ cpu: '1100m', memory: '2048Mi' }),
    requesting({ cpu: '0.9', memory: '2Gi' }),
  ],
  ['it preempts a pod', { ...requesting({ cpu: '2' }), priority: 10 }, requesting({ cpu: '2' })],
  ['the port has another protocol', hostPort(), hostPort({ protocol: 'UDP' })],
  [
    'its anti-affinity meets only its own evicted pod',
    antiAffinity('web', { topologyKey: 'zone' }),
    {},
  ],
  ['its affinity meets only its own evicted pod', near('web', 'host'), {}],
  ['its affinity matches', near('other', 'host'), {}],
  [
    'its affinity needs unknown namespace labels',
    near('db', 'host', { namespaceSelector: { matchLabels: { team: 'a' } } }),
    {},
  ],
  [
    'its topology spread ignores the cordoned node',
    spreading('other', 'host', { ...sharedSelector, nodeTaintsPolicy: 'Honor' }),
    {},
  ],
  ['it avoids pods of another namespace', antiAffinity('other', { namespaces: ['bank'] }), {}],
])('finds another node if %s', (_, spec, neighbour, otherNode) => {
  expect(
    predict([pod('web', 'w-1', spec), pod('other', 'w-2', neighbour)], { other: otherNode }),
  ).toEqual([])
})

it('counts only the last ready replica', () => {
  expect(predict([pod('web', 'w-1', pinned), pod('web', 'w-2')])).toEqual([])
  expect(predict([pod('web', 'w-1', pinned, 'False')])).toEqual([])
  expect(predict([pod('web', 'w-1', pinned), pod('web', 'w-2', {}, 'False')])).toHaveLength(1)
  expect(predict([pod('web', 'w-1'), pod('web', 'w-2')], { leaving: ['w-1', 'w-2'] })).toHaveLength(
    1,
  )
})

const listApplications = (pods) => predict(pods).map(({ application }) => application)

it('lets a pod follow another one that moves, but not one that cannot', () => {
  const follower = pod('web', 'w-1', { ...near('db', 'host'), ...requesting({ memory: '1Gi' }) })

  expect(listApplications([follower, pod('db', 'w-1')])).toEqual([])
  expect(listApplications([follower, pod('db', 'w-1', pinned)])).toEqual([
    'Deployment shop/db',
    'Deployment shop/web',
  ])
})

it('expects a replica to move while the next one still counts on the drained node', () => {
  const replica = () => pod('web', 'w-1', spreading('web', 'host', sharedSelector))

  expect(listApplications([replica(), replica(), pod('other', 'w-2')])).toEqual([])
  expect(listApplications([replica(), pod('other', 'w-2')])).toEqual(['Deployment shop/web'])
})

it('gives the free capacity of a node to only one application', () => {
  expect(
    predict(['a', 'b'].map((app) => pod(app, 'w-1', requesting({ memory: '3Gi' })))),
  ).toHaveLength(1)
})

it('expects capacity on a node that has yet to join, but no local volume', () => {
  const predicted = predict([pod('web', 'w-1', pinned), pod('db', 'w-1', claim)], {
    volumes: [localVolume],
    kind: 'remove',
    staying: ['w-2', 'w-3'],
  })

  expect(predicted).toMatchObject([{ loses: 'volume', application: 'Deployment shop/db' }])
})

it('does not lose a zonal disk with the last node of its zone', () => {
  expect(predict([], { volumes: [{ ...localVolume, isLocal: false }], kind: 'remove' })).toEqual([])
})

it('reads quantities', () => {
  expect(['250m', '1.5', '1e3', '1k', '1Ki', '2Mi'].map((text) => parseMilliValue(text))).toEqual([
    250, 1500, 1e6, 1e6, 1_024_000, 2_097_152_000,
  ])
})
