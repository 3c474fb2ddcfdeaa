import { describe, expect, it } from 'vitest'
import { faultTable } from '../../src/drill/faults/table.js'
import { predictFault } from '../../src/drill/predict.js'
import { corednsObjects } from '../../src/render/coredns.js'
import { isRollingOut } from '../../src/steps/coredns/deployment.js'
import { listReplacementNodes } from '../../src/steps/coredns/name-servers.js'
import { findPreemptedNode } from '../../src/steps/coredns/preemption.js'
import { chooseReplicaToMove } from '../../src/steps/coredns/rebalance.js'
import { demo } from '../support/demo.js'

const { template } = corednsObjects(demo).find(({ kind }) => kind === 'Deployment').spec
const conditions = (status = 'True') => [{ type: 'Ready', status }]
const requesting = (cpu) => ({ containers: [{ resources: { requests: { cpu } } }] })

const node = (name, spec = {}) => ({
  metadata: { name, labels: { 'kubernetes.io/os': 'linux' } },
  spec,
  status: { conditions: conditions(), allocatable: { cpu: '1', memory: '4Gi', pods: '110' } },
})

const replica = (nodeName, spec = {}, ready = 'True') => ({
  metadata: {
    name: `coredns-abc-${nodeName}`,
    namespace: 'kube-system',
    labels: { 'pod-template-hash': 'abc' },
    ownerReferences: [{ kind: 'ReplicaSet', name: 'coredns-abc', controller: true }],
  },
  spec: { ...template.spec, priority: 2_000_000_000, nodeName, ...spec },
  status: { conditions: conditions(ready) },
})

const application = (nodeName, cpu) => ({
  metadata: { name: `db-${nodeName}` },
  spec: { nodeName, ...requesting(cpu) },
})

const workloads = (pods, lastNode = {}) => ({
  nodes: [node('cp-1'), node('w-1'), node('w-2', lastNode)],
  pods,
  volumes: [],
  budgets: [],
})

describe('the replacement of an evicted replica', () => {
  const selector = { matchLabels: { 'pod-template-hash': 'abc' } }
  const spread = { topologyKey: 'host', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }
  const spec = { topologySpreadConstraints: [{ ...spread, labelSelector: selector }] }
  const replicas = [replica('w-1', spec), replica('w-2', spec)]

  const listNodes = (...fullNodes) => {
    const objects = workloads([...replicas, ...fullNodes.map((name) => application(name, '850m'))])
    for (const { metadata } of objects.nodes) metadata.labels.host = metadata.name
    return listReplacementNodes(demo, objects, { replica: replicas[0] })
  }

  it('starts on the same worker, if that has room for both', () => {
    expect(listNodes()).toEqual(['w-1'])
  })

  it('starts on a control plane if the workers are full', () => {
    expect(listNodes('w-1', 'w-2')).toEqual(['cp-1'])
  })

  it('has no node if it would have to preempt a pod', () => {
    expect(listNodes('w-1', 'w-2', 'cp-1', 'cp-1')).toEqual([])
  })
})

describe('a rollout of CoreDNS on full workers', () => {
  const podsOnFullWorkers = [
    replica('w-1'),
    replica('w-2'),
    application('w-1', '850m'),
    application('w-2', '850m'),
  ]

  const rollout = { pod: template, replicas: 2, replacesPods: true, maxPerNode: 1 }

  it('preempts nothing if a control plane has room for one pod', () => {
    expect(
      findPreemptedNode(workloads([...podsOnFullWorkers, application('cp-1', '900m')]), rollout),
    ).toBeUndefined()
  })

  it('preempts if no node has room', () => {
    expect(
      findPreemptedNode(workloads([...podsOnFullWorkers, application('cp-1', '901m')]), rollout),
    ).toBe('cp-1')
  })

  it('preempts if a larger pod does not fit where the previous one ran', () => {
    const pod = { ...template, spec: { ...template.spec, ...requesting('200m') } }

    expect(findPreemptedNode(workloads(podsOnFullWorkers), { ...rollout, pod })).toBe('w-1')
  })

  it.each([
    [4, undefined],
    [5, 'w-1'],
  ])('that only scales to %i replicas preempts on %s', (replicas, expected) => {
    expect(
      findPreemptedNode(workloads(podsOnFullWorkers), {
        ...rollout,
        replicas,
        replacesPods: false,
        maxPerNode: 2,
      }),
    ).toBe(expected)
  })
})

describe('a replica of CoreDNS', () => {
  const displacedReplicas = [replica('w-1'), replica('cp-1')]

  it('moves from a control plane to a free worker', () => {
    expect(chooseReplicaToMove(demo, workloads(displacedReplicas))).toBe(displacedReplicas[1])
  })

  it('moves from a worker that has all replicas', () => {
    expect(
      chooseReplicaToMove(demo, workloads([replica('w-1'), replica('w-1')])).spec.nodeName,
    ).toBe('w-1')
  })

  it.each([
    ['it runs on a worker of its own', [replica('w-1'), replica('w-2')], {}],
    ['the worker is full', [...displacedReplicas, application('w-2', '950m')], {}],
    ['the worker is cordoned', displacedReplicas, { unschedulable: true }],
    [
      'the worker is tainted',
      displacedReplicas,
      { taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
    ],
    [
      'the scheduler avoids the worker',
      displacedReplicas,
      { taints: [{ key: 'spot', effect: 'PreferNoSchedule' }] },
    ],
    ['the other replica is not ready', [replica('w-1', {}, 'False'), replica('cp-1')], {}],
    ['it is the only one', [replica('cp-1')], {}],
    ['the user has changed its affinity', [replica('w-1'), replica('cp-1', { affinity: {} })], {}],
  ])('stays if %s', (_, pods, lastNode) => {
    expect(chooseReplicaToMove(demo, workloads(pods, lastNode))).toBeUndefined()
  })

  it('is expected to survive the loss of all control planes only on workers', () => {
    const fault = faultTable.find(({ id }) => id === 'control-planes-lost')

    expect(predictFault(fault, demo).budgets.DNS).toBe(0)
    expect(predictFault(fault, demo, { dnsOnControlPlane: true }).budgets.DNS).toBeNull()
  })
})

it.each([
  ['the controller has not seen the change', true, { observedGeneration: 1 }],
  ['a previous pod still runs', true, { updatedReplicas: 1 }],
  ['the last new pod is starting', true, { readyReplicas: 1 }],
  ['all new pods are ready', false, {}],
  [
    'a replica has failed since',
    false,
    { readyReplicas: 1, conditions: [{ reason: 'NewReplicaSetAvailable' }] },
  ],
])('if %s, a rollout is in progress: %s', (_, expected, difference) => {
  const status = {
    observedGeneration: 2,
    replicas: 2,
    updatedReplicas: 2,
    readyReplicas: 2,
    conditions: [{ reason: 'ReplicaSetUpdated' }],
  }

  expect(
    isRollingOut({
      metadata: { generation: 2 },
      spec: { replicas: 2 },
      status: { ...status, ...difference },
    }),
  ).toBe(expected)
})
