import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { defaultCluster } from '../../../../src/config/init.js'
import {
  balancers,
  type Cluster,
  etcdMachines,
  type MachineSpec,
} from '../../../../src/model/cluster.js'
import { createTarget } from '../../../../src/operate/access/cluster-target.js'
import { refuseRenamedHosts } from '../../../../src/operate/change/guards/machines.js'
import { findPreviousMachines } from '../../../../src/operate/reconcile/machines/previous-machines.js'
import {
  buildClusterFileRounds,
  splitChange,
} from '../../../../src/operate/reconcile/plan/split-change.js'
import { formatChange } from '../../../../src/operate/state/change-record.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import { buildBaseline } from '../../support/baseline.js'
import { buildChangeRecord, newStateForEachTest } from '../../support/state-root.js'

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
const splitIntoClusters = async (
  running: Cluster,
  desired: Cluster,
  record: object = {},
  gone: readonly string[] = [],
): Promise<Cluster[]> => {
  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  writeFileSync(state.cluster, formatChange(buildChangeRecord(running)))
  writeFileSync(
    state.intended,
    formatChange(buildChangeRecord(desired, { generation: 2, ...record })),
  )

  const target = createTarget(desired, 'hosts')
  const previous = await findPreviousMachines(target)
  const parts = await splitChange(
    target,
    previous && { ...previous, responds: async (name) => !gone.includes(name) },
  )

  return parts.map((part) => part.cluster)
}

const describeMembers = (clusters: readonly Cluster[]): string[] =>
  clusters.map(
    (cluster) => `${cluster.etcd.usedFrom ?? ''}: ${etcdMachines(cluster).map(({ name }) => name)}`,
  )

const [stackedMembers, separateMembers, allMembers] = [
  'cp-1,cp-2,cp-3',
  'e-1,e-2,e-3',
  'cp-1,cp-2,cp-3,e-1,e-2,e-3',
]

it('etcd moves to separate machines: its members join before the API servers use them', async () => {
  const clusters = await splitIntoClusters(stacked, separate)
  expect(describeMembers(clusters)).toEqual([`stacked: ${allMembers}`, `: ${separateMembers}`])
  expect(describeMembers(await splitIntoClusters(clusters[0] ?? stacked, separate))).toEqual([
    `: ${separateMembers}`,
  ])
  expect(describeMembers(await splitIntoClusters(clusters[0] ?? stacked, stacked))).toEqual([
    `: ${stackedMembers}`,
  ])
})

it('etcd moves back to the control planes: separate members leave when no API server uses them', async () => {
  const clusters = await splitIntoClusters(separate, stacked)
  expect(describeMembers(clusters)).toEqual([
    `external-etcd: ${allMembers}`,
    `stacked: ${allMembers}`,
    `: ${stackedMembers}`,
  ])
  expect(describeMembers(await splitIntoClusters(clusters[0] ?? separate, stacked))).toEqual([
    `stacked: ${allMembers}`,
    `: ${stackedMembers}`,
  ])
  expect(describeMembers(await splitIntoClusters(clusters[1] ?? separate, stacked))).toEqual([
    `: ${stackedMembers}`,
  ])
})

it('an unfinished etcd move is rolled back: no member leaves while API servers may use it', async () => {
  const [joined = stacked] = await splitIntoClusters(stacked, separate)
  const rollback = await splitIntoClusters(joined, stacked, { cluster: separate })
  expect(describeMembers(rollback)).toEqual([`stacked: ${allMembers}`, `: ${stackedMembers}`])

  // The rollback was interrupted, too.
  const secondRollback = await splitIntoClusters(joined, stacked, {
    cluster: rollback[0],
    abandoned: [separate],
  })
  expect(describeMembers(secondRollback)).toEqual([`stacked: ${allMembers}`, `: ${stackedMembers}`])
})

it('a lost machine does not take part in a move', async () => {
  const [firstPart] = await splitIntoClusters(separate, stacked, {}, ['e-3'])
  expect(firstPart?.machines.map((machine) => machine.name)).not.toContain('e-3')
})

it('only the etcd members change before the API servers use them', async () => {
  const [firstPart] = await splitIntoClusters(stacked, {
    ...separate,
    kubernetesVersion: 'v9.9.9',
    dns: { replicas: 5 },
  })

  expect(firstPart).toMatchObject({
    kubernetesVersion: stacked.kubernetesVersion,
    dns: stacked.dns,
  })
})

it('an unfinished restore brings the data to all members, so none joins', async () => {
  expect(
    describeMembers(
      await splitIntoClusters(stacked, separate, { restore: { backup: 'b', stage: 'begin' } }),
    ),
  ).toEqual([`: ${separateMembers}`])
})

it('the role `balancer` moves: the new load balancers join before others lose it', async () => {
  const dedicated = ['lb-1', 'lb-2']
  const controlPlanes = ['cp-1', 'cp-2', 'cp-3']

  const withBalancersOn = (names: readonly string[]): Cluster => ({
    ...stacked,
    machines: stacked.machines.map((machine) => {
      const others = machine.roles.filter((role) => role !== 'balancer')
      return { ...machine, roles: names.includes(machine.name) ? [...others, 'balancer'] : others }
    }),
  })

  const listBalancersPerPart = async (
    from: readonly string[],
    to: readonly string[],
    unfinished = to,
  ) =>
    (
      await splitIntoClusters(withBalancersOn(from), withBalancersOn(to), {
        cluster: withBalancersOn(unfinished),
      })
    ).map((cluster) => balancers(cluster).map(({ name }) => name))

  expect(await listBalancersPerPart(controlPlanes, dedicated)).toEqual([
    [...dedicated, ...controlPlanes],
    dedicated,
  ])
  expect(await listBalancersPerPart(dedicated, controlPlanes)).toEqual([
    [...dedicated, ...controlPlanes],
    controlPlanes,
  ])
  expect(await listBalancersPerPart(controlPlanes, ['cp-2', 'cp-3'])).toEqual([['cp-2', 'cp-3']])
  // An unfinished move is rolled back. The previous load balancers may have stopped.
  expect(
    await listBalancersPerPart([...dedicated, ...controlPlanes], controlPlanes, dedicated),
  ).toEqual([[...dedicated, ...controlPlanes], controlPlanes])

  // The previous load balancers leave the cluster.
  const remainingMachines = withBalancersOn(controlPlanes).machines.filter(
    (machine) => !dedicated.includes(machine.name),
  )
  const parts = await splitIntoClusters(withBalancersOn(dedicated), {
    ...stacked,
    machines: remainingMachines,
  })
  expect(parts.map((cluster) => balancers(cluster).map(({ name }) => name))).toEqual([
    [...controlPlanes, ...dedicated],
    controlPlanes,
  ])
})

it('a host that has another name in the file is refused, also if two machines exchange their addresses', async () => {
  const withNames = (names: Record<string, string>): Cluster => ({
    ...stacked,
    machines: stacked.machines.map((machine) => ({
      ...machine,
      name: names[machine.name] ?? machine.name,
    })),
  })

  const buildRefusal = (name: string, previousName: string) => ({
    code: 'Q4087',
    data: { name, known: previousName },
  })
  const [withNewName, exchanged] = [
    withNames({ 'w-1': 'w-9' }),
    withNames({ 'w-1': 'w-2', 'w-2': 'w-1' }),
  ]

  const listRefusals = (cluster: Cluster, unfinished: Cluster) =>
    refuseRenamedHosts({
      cluster,
      applied: buildChangeRecord(stacked),
      intended: buildChangeRecord(unfinished, { generation: 2 }),
    })

  expect(listRefusals(withNewName, stacked)).toMatchObject([buildRefusal('w-9', 'w-1')])
  expect(listRefusals(exchanged, stacked)).toMatchObject([
    buildRefusal('w-2', 'w-1'),
    buildRefusal('w-1', 'w-2'),
  ])
  // A restore has begun on the same hosts with other names.
  expect(listRefusals(withNewName, withNewName)).toEqual([])
  expect(await splitIntoClusters(stacked, withNewName)).toEqual([withNewName])
})

const withAddon = { ...stacked, addons: { manifests: ['/cache.yaml'] } }
const withCache = { ...withAddon, kubelet: { config: { clusterDNS: ['10.96.0.11'] } } }

it.each([
  ['a running cluster gets it after its add-ons', [stacked], withCache, 2],
  ['a new cluster gets it at once', [], withCache, 1],
  ['a cluster without add-ons gets it at once', [stacked], { ...withCache, addons: {} }, 1],
  ['a resumed change does not take it back', [withAddon, withCache], withCache, 1],
])('the first clusterDNS: %s', async (_, [applied, intended], desired, roundCount) => {
  const state = getStateDir('prod', 'hosts')
  mkdirSync(state.dir, { recursive: true })
  if (applied) writeFileSync(state.cluster, formatChange(buildChangeRecord(applied)))
  if (intended) {
    writeFileSync(state.intended, formatChange(buildChangeRecord(intended, { generation: 2 })))
  }

  const baseline = buildBaseline({ kind: 'apply' })
  const context = { target: createTarget(desired, 'hosts'), baseline }
  const rounds = await buildClusterFileRounds(context, undefined, { addons: 'all' })

  expect(rounds.map(({ cluster }) => cluster.kubelet.config.clusterDNS)).toEqual(
    [undefined, ['10.96.0.11']].slice(-roundCount),
  )
})
