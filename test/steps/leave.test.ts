import { beforeEach, expect, it } from 'vitest'
import type { Node } from '../../src/client/kubernetes-node.js'
import { defaultCluster } from '../../src/config/init.js'
import type { MachineFacts } from '../../src/model/observed.js'
import type { StepContext } from '../../src/steps/context.js'
import { buildLeaveWork, type LeavingMachines } from '../../src/steps/leave.js'
import { ModelCluster } from '../drain/support/model.js'

let api: ModelCluster
let createdNodes: Node[]

beforeEach(() => {
  createdNodes = []
  api = new ModelCluster()
  for (const name of ['w-1', 'w-2']) api.addNode(name)
  api.run('db', { replicas: 1, kind: 'StatefulSet' }, ['w-1'])
})

/**
 * Sets up the removal of reachable hosts of w-1. `kubelet` is the unit's state on the new host, and
 * `address` is the InternalIP of the Node.
 */
const leavingHosts = (
  hosts: readonly string[],
  address: string,
  kubelet?: string,
  objects: Record<string, object> = {},
) => {
  const actions: string[] = []
  Object.assign(api.nodes.get('w-1')?.status ?? {}, {
    addresses: [{ type: 'InternalIP', address }],
  })
  const find = async (path: string): Promise<unknown> =>
    objects[path.split('/').at(-1) ?? ''] ?? api.client.find(path)

  const create = async (node: Node): Promise<void> => void createdNodes.push(node)
  const client = {
    ...api.client,
    find,
    create,
    delete: async (path: string) => void actions.push(path),
  }

  const facts = async () =>
    ({ units: kubelet ? { 'kubelet.service': kubelet } : {} }) as unknown as MachineFacts

  const ctx = {
    ...api.access,
    api: async () => client,
    inService: async () => true,
    cluster: defaultCluster(),
    fleet: { isLab: false },
    facts,
    emit: () => {},
  } as unknown as StepContext

  const leaving = {
    machines: hosts.map((host, i) => ({
      name: i === 0 ? 'w-1' : `w-1@${host}`,
      address: host,
      roles: ['worker'],
    })),
    responds: async () => true,
    hasClusterParts: async (name: string) => !actions.includes(`remove ${name}`),
    remove: async (name: string) => void actions.push(`remove ${name}`),
  } as unknown as LeavingMachines

  return { ctx, leaving, actions, work: buildLeaveWork(leaving) }
}

const leave = async (
  hosts: readonly string[],
  address: string,
  kubelet?: string,
): Promise<string[]> => {
  const { ctx, leaving, actions, work } = leavingHosts(hosts, address, kubelet)
  for (const phase of ['leave/obstacles', 'leave/cordon', 'leave/drain', 'leave/stop']) {
    for (const { name } of leaving.machines) {
      if ((await work[phase]?.observe(ctx, name))?.state === 'todo') {
        await work[phase]?.run(ctx, name)
      }
    }
  }

  return actions
}

it('removes the node of a machine after its pods have moved', async () => {
  api.nodes.get('w-1').metadata.labels = {}

  expect(await leave(['10.0.0.31'], '10.0.0.31')).toEqual(['remove w-1', '/api/v1/nodes/w-1'])
  expect(api.evictions).toHaveLength(1)
  expect(createdNodes).toEqual([])
})

it('keeps and uncordons a machine whose application does not start elsewhere, also in a second run', async () => {
  api.workloads.get('db').startS = 9000

  for (let run = 0; run < 2; run++) {
    await expect(leave(['10.0.0.31'], '10.0.0.31')).rejects.toMatchObject({
      problem: { code: 'Q4432' },
    })
    expect(api.nodes.get('w-1').spec.unschedulable).toBeUndefined()
  }
})

it('keeps the labels, annotations and taints of users for the next host of a machine, but nothing that describes the previous one', async () => {
  const toManagedFields = (keys: readonly string[]) =>
    Object.fromEntries(keys.map((key) => [`f:${key}`, {}]))

  const labelledBy = (manager: string, operation: string, ...labels: string[]) => {
    return {
      manager,
      operation,
      fieldsV1: { 'f:metadata': { 'f:labels': toManagedFields(labels) } },
    }
  }

  const annotatedBy = (manager: string, ...annotations: string[]) => {
    return {
      manager,
      operation: 'Update',
      fieldsV1: { 'f:metadata': { 'f:annotations': toManagedFields(annotations) } },
    }
  }

  // Copied to this host when it replaced another one, and set since then.
  const userAnnotations = {
    owner: 'team-a',
    'cluster-autoscaler.kubernetes.io/scale-down-disabled': 'true',
  }
  const zone = 'topology.kubernetes.io/zone'
  const arch = 'kubernetes.io/arch'
  const poolLabels = { disk: 'ssd', 'node-role.kubernetes.io/ingress': '' }
  const taint = { key: 'dedicated', value: 'ingress', effect: 'NoSchedule' }
  const node = api.nodes.get('w-1')

  Object.assign(node?.metadata ?? {}, {
    labels: { [zone]: 'a', [arch]: 'amd64', ...poolLabels },
    annotations: {
      ...userAnnotations,
      'quorate.dev/cordoned-for': 'leave',
      'csi.volume.kubernetes.io/nodeid': '{}',
      'flannel.alpha.coreos.com/public-ip': '10.0.0.31',
    },
    managedFields: [
      labelledBy('quorate', 'Apply', zone),
      labelledBy('kubelet', 'Update', arch),
      labelledBy('kubectl-label', 'Update', ...Object.keys(poolLabels)),
      annotatedBy('quorate', 'owner', 'quorate.dev/cordoned-for'),
      annotatedBy('kubectl-annotate', 'cluster-autoscaler.kubernetes.io/scale-down-disabled'),
      annotatedBy('kubelet', 'csi.volume.kubernetes.io/nodeid'),
      annotatedBy('flanneld', 'flannel.alpha.coreos.com/public-ip'),
    ],
  })

  const hostTaints = ['node.kubernetes.io/unreachable', 'quorate.dev/away'].map((key) => ({
    key,
    effect: 'NoExecute',
  }))
  Object.assign(node?.spec ?? {}, { taints: [...hostTaints, taint] })

  expect(await leave(['10.0.0.31'], '10.0.0.31')).toContain('/api/v1/nodes/w-1')
  expect(createdNodes).toEqual([
    {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: 'w-1', labels: poolLabels, annotations: userAnnotations },
      spec: { taints: [taint] },
    },
  ])
})

it('removes all hosts of a machine, and its node once', async () => {
  const actions = await leave(['10.0.0.31', '10.0.0.35'], '10.0.0.35')
  expect(actions).toEqual(['remove w-1', 'remove w-1@10.0.0.35', '/api/v1/nodes/w-1'])
})

it.each(['10.0.0.31', '10.0.0.35'])(
  'keeps the node and pods of the new host when the previous one is back; address in the node: %s',
  async (address) => {
    expect(await leave(['10.0.0.31'], address, 'active')).toEqual(['remove w-1'])
    expect(api.evictions).toEqual([])
  },
)

/**
 * Observes the removal of a machine to which quorate cannot log in. `renewsAt`: the poll of its
 * lease that shows a renewal.
 */
const observeUnreachable = async (
  phase: string,
  { renewsAt = Number.POSITIVE_INFINITY, seconds = 1, holder = 'lb-1' },
): Promise<unknown> => {
  let polls = 0

  const find = async (path: string) => {
    if (!path.includes('/leases/')) return api.client.find(path)
    return {
      spec: { renewTime: ++polls < renewsAt ? 'before' : 'now', leaseDurationSeconds: seconds },
    }
  }

  const cluster = defaultCluster()
  const ctx = {
    ...api.access,
    api: async () => ({ ...api.client, find }),
    inService: async () => true,
    cluster: {
      ...cluster,
      machines: cluster.machines.filter((machine) => machine.name !== 'lb-2'),
    },
    timing: { node: { leaseDurationMs: 1200 } },
    fleet: { isLab: false },
    facts: async (name: string) => ({
      addresses: { eth0: name === holder ? [`${cluster.endpoint.address}/32`] : [] },
      units: {},
    }),
    endpoint: { readyz: async () => ({ ready: true }) },
    previousBalancers: [],
  } as unknown as StepContext

  const leaving = {
    machines: [
      { name: 'w-1', address: '10.0.0.31', roles: ['worker'] },
      { name: 'lb-2', address: '10.0.0.12', roles: ['balancer'] },
    ],
    responds: async () => false,
    hasClusterParts: async () => false,
  } as unknown as LeavingMachines

  return buildLeaveWork(leaving)[phase]?.observe(ctx, phase === 'leave/end' ? 'lb-2' : 'w-1')
}

it('does not remove a machine that cannot be reached but still runs pods or has the virtual IP', async () => {
  const blocked = (sign: string) => ({
    state: 'blocked',
    problem: { code: 'Q4089', data: { sign } },
  })

  for (const kubelet of [{ renewsAt: 2 }, { renewsAt: 7, seconds: 40 }]) {
    expect(await observeUnreachable('leave/obstacles', kubelet)).toMatchObject(
      blocked('its kubelet reports to the API'),
    )
  }
  expect(await observeUnreachable('leave/obstacles', {})).toEqual({ state: 'done' })
  expect(await observeUnreachable('leave/end', { holder: 'lb-2' })).toMatchObject(
    blocked('it has the virtual IP'),
  )
  expect(await observeUnreachable('leave/end', {})).toEqual({ state: 'done' })
})

it('reports a local volume that no pod uses as a loss, also of a dead machine, unless its PVC is deleted', async () => {
  api.localVolume('data', 'w-1')
  const { ctx, work, leaving } = leavingHosts(['10.0.0.31'], '10.0.0.31')
  const losses = [{ loses: 'volume', problem: { code: 'Q4090', data: { claim: 'data' } } }]

  expect(await work['leave/obstacles'].observe(ctx, 'w-1')).toMatchObject({ state: 'todo', losses })
  await expect(work['leave/obstacles'].run(ctx, 'w-1')).rejects.toMatchObject({
    problem: { code: 'Q4090' },
  })

  await work['leave/obstacles'].run({ ...ctx, acceptLoss: true }, 'w-1')
  const deadMachineStep = buildLeaveWork({ ...leaving, responds: async () => false })[
    'leave/obstacles'
  ]
  expect(await deadMachineStep.observe({ ...ctx, fleet: { isLab: true } }, 'w-1')).toMatchObject({
    losses,
  })

  api.claims[0].metadata.deletionTimestamp = 'now'
  expect(await work['leave/obstacles'].observe(ctx, 'w-1')).toEqual({ state: 'done' })
})

it('does not remove the only node that fits an application', async () => {
  api.run(
    'pinned',
    {
      replicas: 1,
      kind: 'ReplicaSet',
      spec: { nodeSelector: { 'kubernetes.io/hostname': 'w-1' } },
    },
    ['w-1'],
  )

  await expect(leave(['10.0.0.31'], '10.0.0.31')).rejects.toMatchObject({
    problem: { code: 'Q4301', data: { application: 'ReplicaSet default/pinned' } },
  })
  expect(api.evictions).toEqual([])
})

it('terminates the pods of DaemonSets before the machine stops', async () => {
  api.pods.clear()
  api.run('ingress', { replicas: 1, kind: 'DaemonSet' }, ['w-1'])

  const { ctx, leaving } = leavingHosts(['10.0.0.31'], '10.0.0.31')
  const podCounts = []
  const fleet = { machine: () => ({ sh: async () => podCounts.push(api.pods.size) }) }

  await buildLeaveWork({ ...leaving, fleet })['leave/end'].run(ctx, 'w-1')

  expect(podCounts).toEqual([0])
})

it('frees the name of a node that a finalizer keeps, for the next host', async () => {
  const { metadata } = Object.assign(api.nodes.get('w-1'), {
    metadata: {
      name: 'w-1',
      labels: { disk: 'ssd' },
      finalizers: ['a.example/b'],
      deletionTimestamp: 'now',
    },
  })

  const { ctx, work } = leavingHosts(['10.0.0.31'], '10.0.0.31')
  const client = await ctx.api(0)
  client.patch = async (_, change) => Object.assign(metadata, change.metadata)

  await work['leave/stop'].run(ctx, 'w-1')

  expect([metadata.finalizers, createdNodes.length]).toEqual([null, 1])
})
