import { expect, it } from 'vitest'
import type { MachineSpec } from '../../../src/model/cluster.js'
import {
  mayRepairNode,
  observeApi,
  shouldChangeNodesFirst,
} from '../../../src/operate/change/serving.js'
import { etcdClusterSpec, MemberModel } from '../../etcd/support/model.js'

it('no kubelet is newer than an API server, even if an upgrade also removes an address of the API', () => {
  expect(shouldChangeNodesFirst(['v1.36.3', ''], 'v1.37.3', true)).toBe(false)
  expect(shouldChangeNodesFirst(['v1.37.3', 'v1.36.3'], 'v1.36.3', false)).toBe(true)
  expect(shouldChangeNodesFirst(['v1.36.3', ''], 'v1.36.3', true)).toBe(true)
  expect(shouldChangeNodesFirst(['v1.36.3'], 'v1.36.3', false)).toBe(false)
})

it('a worker that does not serve gets a newer kubelet only after the API servers', () => {
  const worker: MachineSpec = { name: 'w-1', address: '10.0.0.9', roles: ['worker'] }
  expect(mayRepairNode(worker, 'v1.36.3', 'v1.37.3')).toBe(false)
  expect(mayRepairNode(worker, 'v1.36.3', 'v1.36.3')).toBe(true)
  expect(mayRepairNode(worker, '', 'v1.37.3')).toBe(true)
  expect(mayRepairNode({ ...worker, roles: ['balancer', 'worker'] }, 'v1.36.3', 'v1.37.3')).toBe(
    false,
  )
  expect(mayRepairNode({ ...worker, roles: ['control-plane', 'etcd'] }, 'v1.36.3', 'v1.37.3')).toBe(
    true,
  )
})

it('a machine needs no repair because of an election', async () => {
  const model = new MemberModel(1, 2, 3)
  const { etcd } = model.access(etcdClusterSpec(1, 2, 3))
  const { leaderId } = model
  model.leaderId = '0'

  const sleep = async (ms: number): Promise<void> => {
    model.leaderId = leaderId
    await model.clock.sleep(ms / 10)
  }

  const readyz = async () => ({ ready: model.leaderId !== '0' })
  const connections = { etcd, apiServers: new Map([['m2', { readyz }]]) } as unknown as Parameters<
    typeof observeApi
  >[0]
  const observation = await observeApi(connections, new Set(['m1', 'm2', 'm3']), {
    ...model.clock,
    sleep,
  })

  expect(observation).toEqual({ impaired: new Set(), leads: new Set(['m1']) })

  model.stop('m3')
  expect(
    (await observeApi(connections, new Set(['m1', 'm2', 'm3']), { ...model.clock, sleep }))
      .impaired,
  ).toEqual(new Set(['m3']))
})
