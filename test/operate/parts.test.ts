import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { balancers, type Cluster, etcdMachines, type MachineSpec } from '../../src/model/cluster.js'
import { createTarget } from '../../src/operate/access/cluster-target.js'
import { refuseRenamedHosts } from '../../src/operate/change/guards/machines.js'
import { findPreviousMachines } from '../../src/operate/reconcile/machines/previous-machines.js'
import { splitChange } from '../../src/operate/reconcile/plan/split-change.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { changeOf, newStateForEachTest } from './state-root.js'

newStateForEachTest()

const stacked = { ...defaultCluster(), name: 'prod' }

const members = [1, 2, 3].map(
  (n): MachineSpec => ({ name: `e-${n}`, address: `10.99.0.6${n}`, roles: ['etcd'] }),
)

const separate: Cluster = {
  ...stacked,
  machines: [
    ...stacked.machines.map((machine) => ({
      ...machine,
      roles: machine.roles.filter((role) => role !== 'etcd'),
    })),
    ...members,
  ],
}

/** The clusters that a change from `running` to `desired` passes through. */
const passes = async (
  running: Cluster,
  desired: Cluster,
  record: object = {},
  gone: readonly string[] = [],
): Promise<Cluster[]> => {
  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  writeFileSync(state.cluster, JSON.stringify(changeOf(running)))
  writeFileSync(state.intended, JSON.stringify(changeOf(desired, { generation: 2, ...record })))

  const target = createTarget(desired, 'hosts')
  const previous = await findPreviousMachines(target)
  const parts = await splitChange(
    target,
    previous && { ...previous, responds: async (name) => !gone.includes(name) },
  )

  return parts.map((part) => part.cluster)
}

const described = (clusters: readonly Cluster[]): string[] =>
  clusters.map(
    (cluster) => `${cluster.etcd.usedFrom ?? ''}: ${etcdMachines(cluster).map(({ name }) => name)}`,
  )

const [onPlanes, onOwn, onBoth] = ['cp-1,cp-2,cp-3', 'e-1,e-2,e-3', 'cp-1,cp-2,cp-3,e-1,e-2,e-3']

it('etcd moves to separate machines: its members join before the API servers use them', async () => {
  const clusters = await passes(stacked, separate)
  expect(described(clusters)).toEqual([`stacked: ${onBoth}`, `: ${onOwn}`])
  expect(described(await passes(clusters[0] ?? stacked, separate))).toEqual([`: ${onOwn}`])
  expect(described(await passes(clusters[0] ?? stacked, stacked))).toEqual([`: ${onPlanes}`])
})

it('etcd moves back to the control planes: separate members leave when no API server uses them', async () => {
  const clusters = await passes(separate, stacked)
  expect(described(clusters)).toEqual([
    `external-etcd: ${onBoth}`,
    `stacked: ${onBoth}`,
    `: ${onPlanes}`,
  ])
  expect(described(await passes(clusters[0] ?? separate, stacked))).toEqual([
    `stacked: ${onBoth}`,
    `: ${onPlanes}`,
  ])
  expect(described(await passes(clusters[1] ?? separate, stacked))).toEqual([`: ${onPlanes}`])
})

it('a move of etcd that was begun is undone: no member leaves while API servers may use it', async () => {
  const [joined = stacked] = await passes(stacked, separate)
  const undone = await passes(joined, stacked, { cluster: separate })
  expect(described(undone)).toEqual([`stacked: ${onBoth}`, `: ${onPlanes}`])

  // Undoing it was interrupted, too.
  const again = await passes(joined, stacked, { cluster: undone[0], abandoned: [separate] })
  expect(described(again)).toEqual([`stacked: ${onBoth}`, `: ${onPlanes}`])
})

it('a lost machine does not take part in a move', async () => {
  const [first] = await passes(separate, stacked, {}, ['e-3'])
  expect(first?.machines.map((machine) => machine.name)).not.toContain('e-3')
})

it('only the etcd members change before the API servers use them', async () => {
  const [first] = await passes(stacked, {
    ...separate,
    kubernetesVersion: 'v9.9.9',
    dns: { replicas: 5 },
  })

  expect(first).toMatchObject({ kubernetesVersion: stacked.kubernetesVersion, dns: stacked.dns })
})

it('an unfinished restore brings the data to all members, so none joins', async () => {
  expect(
    described(await passes(stacked, separate, { restore: { backup: 'b', stage: 'begin' } })),
  ).toEqual([`: ${onOwn}`])
})

it('the role `balancer` moves: the new load balancers join before others lose it', async () => {
  const separately = ['lb-1', 'lb-2']
  const planes = ['cp-1', 'cp-2', 'cp-3']

  const on = (names: readonly string[]): Cluster => ({
    ...stacked,
    machines: stacked.machines.map((machine) => {
      const others = machine.roles.filter((role) => role !== 'balancer')
      return { ...machine, roles: names.includes(machine.name) ? [...others, 'balancer'] : others }
    }),
  })

  const pass = async (from: readonly string[], to: readonly string[], begun = to) =>
    (await passes(on(from), on(to), { cluster: on(begun) })).map((cluster) =>
      balancers(cluster).map(({ name }) => name),
    )

  expect(await pass(planes, separately)).toEqual([[...separately, ...planes], separately])
  expect(await pass(separately, planes)).toEqual([[...separately, ...planes], planes])
  expect(await pass(planes, ['cp-2', 'cp-3'])).toEqual([['cp-2', 'cp-3']])
  // A move that was begun is undone. The previous load balancers may have stopped.
  expect(await pass([...separately, ...planes], planes, separately)).toEqual([
    [...separately, ...planes],
    planes,
  ])

  // The previous load balancers leave the cluster.
  const without = on(planes).machines.filter((machine) => !separately.includes(machine.name))
  const parts = await passes(on(separately), { ...stacked, machines: without })
  expect(parts.map((cluster) => balancers(cluster).map(({ name }) => name))).toEqual([
    [...planes, ...separately],
    planes,
  ])
})

it('a host that has another name in the file is refused, also if two machines exchange their addresses', async () => {
  const renamed = (names: Record<string, string>): Cluster => ({
    ...stacked,
    machines: stacked.machines.map((machine) => ({
      ...machine,
      name: names[machine.name] ?? machine.name,
    })),
  })

  const refused = (name: string, known: string) => ({ code: 'Q4087', data: { name, known } })
  const [other, exchanged] = [renamed({ 'w-1': 'w-9' }), renamed({ 'w-1': 'w-2', 'w-2': 'w-1' })]

  const refusals = (cluster: Cluster, begun: Cluster) =>
    refuseRenamedHosts({
      cluster,
      applied: changeOf(stacked),
      intended: changeOf(begun, { generation: 2 }),
    })

  expect(refusals(other, stacked)).toMatchObject([refused('w-9', 'w-1')])
  expect(refusals(exchanged, stacked)).toMatchObject([refused('w-2', 'w-1'), refused('w-1', 'w-2')])
  // A restore has begun on the same hosts with other names.
  expect(refusals(other, other)).toEqual([])
  expect(await passes(stacked, other)).toEqual([other])
})
