import { expect, it } from 'vitest'
import type { Node } from '../../src/client/kubernetes-node.js'
import type { KubernetesObject } from '../../src/client/kubernetes-object.js'
import type { Cluster, Role } from '../../src/model/cluster.js'
import type { StepContext } from '../../src/steps/context.js'
import { declareNodes } from '../../src/steps/nodes.js'
import { stacked } from '../render/support/clusters.js'

const controlPlaneTaint = { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }
const userTaint = { key: 'maintenance', effect: 'NoExecute' }

/**
 * An API server that stores objects like server-side apply: a list of taints is replaced as a
 * whole, and labels that are declared no longer disappear.
 */
const fakeApiServer = () => {
  const nodes = new Map<string, Node>()

  const apply = async (object: KubernetesObject): Promise<void> => {
    const { name, labels = {} } = object.metadata
    const existingNode = nodes.get(name)
    const [entry] = (existingNode?.metadata.managedFields ?? []) as {
      fieldsV1: { 'f:metadata': { 'f:labels': object } }
    }[]
    const ownedFields = Object.keys(entry?.fieldsV1['f:metadata']['f:labels'] ?? {})
    const foreignLabels = Object.entries(existingNode?.metadata.labels ?? {}).filter(
      ([key]) => !ownedFields.includes(`f:${key}`),
    )

    const fields = Object.fromEntries(Object.keys(labels).map((key) => [`f:${key}`, {}]))
    const managedFields = [
      {
        manager: 'quorate',
        operation: 'Apply',
        fieldsV1: { 'f:metadata': { 'f:labels': fields } },
      },
    ]

    const metadata = {
      ...existingNode?.metadata,
      name,
      labels: { ...Object.fromEntries(foreignLabels), ...labels },
      managedFields,
    }

    nodes.set(name, {
      ...object,
      metadata,
      spec: { ...existingNode?.spec, ...(object.spec as object) },
    })
  }

  const client = {
    apply,
    list: async (path: string) => ({ items: path === '/api/v1/nodes' ? [...nodes.values()] : [] }),
    find: async (path: string) => nodes.get(path.split('/').at(-1) ?? ''),
    patch: async (path: string, { metadata, spec }: Partial<Node>) => {
      const node = nodes.get(path.split('/').at(-1) ?? '')
      if (node) {
        Object.assign(node, {
          metadata: { ...node.metadata, ...metadata },
          spec: { ...node.spec, ...spec },
        })
      }
    },
  }

  const step = (cluster: Cluster) => {
    const ctx = {
      cluster,
      api: async () => client,
      resetApiClient: () => {},
    } as unknown as StepContext
    return {
      state: async () => (await declareNodes.observe(ctx, '')).state,
      run: () => declareNodes.run(ctx, ''),
    }
  }

  return { step, getNode: (name: string) => nodes.get(name) as Node }
}

const withRoles = (name: string, roles: Role[]): Cluster => {
  const cluster = stacked()
  return {
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === name ? { ...machine, roles } : machine,
    ),
  }
}

it('keeps the labels and taints of users', async () => {
  const { step, getNode } = fakeApiServer()
  const [first, ...others] = stacked().machines
  await step({ ...stacked(), machines: others }).run()

  const node = getNode('cp-1')
  node.metadata.labels = { ...node.metadata.labels, disk: 'ssd' }
  node.spec?.taints?.push(userTaint)
  expect(await step({ ...stacked(), machines: others }).state()).toBe('done')

  await step({
    ...stacked(),
    machines: [...others, { ...(first as (typeof others)[0]), name: 'w-9', roles: ['worker'] }],
  }).run()

  expect(getNode('cp-1')).toMatchObject({
    metadata: { labels: { disk: 'ssd' } },
    spec: { taints: [controlPlaneTaint, userTaint] },
  })
})

it('admits pods to a control plane that becomes a worker, too', async () => {
  const { step, getNode } = fakeApiServer()
  await step(stacked()).run()
  expect(getNode('cp-1').spec?.taints).toEqual([controlPlaneTaint])

  const next = step(withRoles('cp-1', ['control-plane', 'etcd', 'worker']))
  expect(await next.state()).toBe('todo')

  await next.run()
  expect(getNode('cp-1').spec?.taints).toEqual([])
  expect(getNode('cp-1').metadata.labels).not.toHaveProperty(
    'node.kubernetes.io/exclude-from-external-load-balancers',
  )
  expect(await next.state()).toBe('done')
})

it('removes the zone of a machine that has none any more, but not one that a user has set', async () => {
  const { step, getNode } = fakeApiServer()
  const label = 'topology.kubernetes.io/zone'

  const inZone = (zone?: string): Cluster => ({
    ...stacked(),
    machines: stacked().machines.map(({ zone: _, ...machine }) =>
      zone ? { ...machine, zone } : machine,
    ),
  })

  await step(inZone('a')).run()
  const withoutZone = step(inZone())
  expect(await withoutZone.state()).toBe('todo')

  await withoutZone.run()
  expect(getNode('w-1').metadata.labels).not.toHaveProperty(label)

  Object.assign(getNode('w-1').metadata.labels ?? {}, { [label]: 'b' })
  expect(await withoutZone.state()).toBe('done')
})

it('uncordons a node that an interrupted reboot left cordoned, but not one that a user has cordoned', async () => {
  const { step, getNode } = fakeApiServer()
  const { state, run } = step(stacked())
  await run()

  const cordon = (name: string, reason: string): void => {
    const { metadata, spec } = getNode(name)
    Object.assign(metadata, { annotations: { 'quorate.dev/cordoned-for': reason } })
    Object.assign(spec ?? {}, { unschedulable: true })
  }

  cordon('w-2', 'drain')
  expect(await state()).toBe('done')

  cordon('w-1', 'reboot')
  Object.assign(getNode('w-1').spec ?? {}, {
    taints: [{ key: 'quorate.dev/away', effect: 'NoExecute' }],
  })

  expect(await state()).toBe('todo')

  await run()
  expect(getNode('w-1').spec).toMatchObject({ unschedulable: null, taints: [] })
  expect(getNode('w-2').spec).toMatchObject({ unschedulable: true })
})
