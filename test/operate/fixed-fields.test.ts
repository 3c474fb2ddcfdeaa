import { mkdirSync, writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { findUnsupportedChanges } from '../../src/config/immutable-fields.js'
import { defaultCluster } from '../../src/config/init.js'
import {
  type Cluster,
  controlPlanes,
  type ExternalEtcd,
  type Role,
} from '../../src/model/cluster.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import {
  recordRestore,
  withUnfinishedRestore,
} from '../../src/operate/backup/unfinished-restore.js'
import { createHostsProvider } from '../../src/operate/provider/hosts.js'
import { buildCluster, planCluster } from '../../src/operate/reconcile/plan/build.js'
import { fakeWorld } from './fake-world.js'
import { changeOf } from './state-root.js'

const applied = defaultCluster()

const changed = (network: Partial<Cluster['network']>): Cluster => ({
  ...applied,
  network: { ...applied.network, ...network },
})

describe('a field that a running cluster cannot change', () => {
  it.each([
    ['podSubnet', '10.64.0.0/16'],
    ['serviceSubnet', '10.97.0.0/16'],
    ['dnsDomain', 'example.org'],
  ] as const)('is rejected by plan and apply: %s', async (field, now) => {
    const world = fakeWorld(changed({ [field]: now }))
    try {
      const session = await world.session()
      mkdirSync(session.state.dir, { recursive: true })
      writeFileSync(session.state.cluster, JSON.stringify(changeOf(applied)))

      const refused = {
        errors: [
          {
            problem: {
              code: 'Q4063',
              data: { field: `spec.network.${field}`, was: applied.network[field], now },
            },
          },
        ],
      }

      await expect(planCluster(session, createHostsProvider(session.fleet))).rejects.toMatchObject(
        refused,
      )
      await expect(
        buildCluster(session, { provider: createHostsProvider(session.fleet) }, () => false),
      ).rejects.toMatchObject(refused)
    } finally {
      world.remove()
    }
  })
})

it("refuses a change between the routed pod network and the owner's plugin", () => {
  const [none, manifest] = [
    changed({ plugin: { kind: 'none' } }),
    changed({ plugin: { kind: 'manifest', path: 'plugin.yaml', text: '' } }),
  ]
  const refused = [{ code: 'Q4063', data: { field: 'spec.network.plugin' } }]

  expect(findUnsupportedChanges(applied, none)).toMatchObject(refused)
  expect(findUnsupportedChanges(manifest, applied)).toMatchObject(refused)
  expect(findUnsupportedChanges(none, manifest)).toEqual([])
})

describe('a change that would leave the data or the clients behind', () => {
  const at = (hosts: string[], more: Partial<ExternalEtcd> = {}): Cluster => ({
    ...applied,
    etcd: {
      external: {
        endpoints: hosts.map((host) => `https://${host}:2379`),
        caFile: 'a',
        certFile: 'b',
        keyFile: 'c',
        ...more,
      },
    },
    machines: applied.machines.map((machine) => ({
      ...machine,
      roles: machine.roles.filter((role) => role !== 'etcd'),
    })),
  })

  const separate: Cluster = {
    ...at([]),
    etcd: {},
    machines: [...at([]).machines, { name: 'e-1', address: '10.99.0.61', roles: ['etcd'] }],
  }

  /** While etcd moves, members of both kinds have the data. */
  const withMember = (
    cluster: Cluster,
    usedFrom: Cluster['etcd']['usedFrom'] & string,
  ): Cluster => ({
    ...cluster,
    machines: [...cluster.machines, ...separate.machines.slice(-1)],
    etcd: { usedFrom },
  })

  const from = (cluster: Cluster, endpoint: Partial<Cluster['endpoint']>): Cluster => ({
    ...cluster,
    endpoint: { ...cluster.endpoint, ...endpoint },
  })

  const as = (cluster: Cluster, name: string, roles: Role[]): Cluster => ({
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === name ? { ...machine, roles } : machine,
    ),
  })

  const elsewhere = (cluster: Cluster, name: string): Cluster => ({
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === name ? { ...machine, address: '10.99.0.99' } : machine,
    ),
  })

  const at9 = { address: '10.99.0.9', port: 6443, virtualRouterId: 9 }
  const own = {
    address: applied.endpoint.address,
    port: 6443,
    virtualRouterId: applied.virtualRouterId,
  }

  const both = from(applied, { also: [at9] })
  const moved: Cluster = {
    ...from(applied, { address: at9.address, also: [own] }),
    virtualRouterId: 9,
  }
  const alone: Cluster = { ...moved, endpoint: { address: at9.address, port: 6443 } }
  const local = from(
    { ...applied, balancer: 'node-local' },
    { address: controlPlanes(applied)[0]?.address ?? '' },
  )

  it.each<
    [
      string,
      Cluster,
      Cluster,
      ('etcd-cannot-move' | 'endpoint-in-use' | 'role-cannot-be-taken' | 'router-id-in-use')?,
    ]
  >([
    ['own etcd to an external one', applied, at(['e']), 'etcd-cannot-move'],
    ['external etcd to an own one', at(['e']), applied, 'etcd-cannot-move'],
    ['another prefix', at(['e']), at(['e'], { prefix: '/blue' }), 'etcd-cannot-move'],
    ['another external etcd', at(['e', 'f']), at(['g']), 'etcd-cannot-move'],
    ['another member of the same external etcd', at(['e', 'f']), at(['f', 'g'])],
    ['etcd on control planes to separate machines', applied, separate, 'etcd-cannot-move'],
    ['etcd on separate machines to control planes', separate, applied, 'etcd-cannot-move'],
    [
      'etcd on control planes to separate machines that have joined',
      withMember(applied, 'stacked'),
      separate,
    ],
    [
      'back to the control planes before others use the new members',
      withMember(applied, 'stacked'),
      applied,
    ],
    [
      'etcd on separate machines to control planes that have joined',
      withMember(applied, 'external-etcd'),
      applied,
    ],
    [
      'a separate member that becomes a control plane',
      separate,
      as(applied, 'e-1', ['control-plane', 'etcd']),
      'etcd-cannot-move',
    ],
    [
      'another address of the endpoint',
      applied,
      from(applied, { address: '10.99.0.9' }),
      'endpoint-in-use',
    ],
    ['another port of the endpoint', applied, from(applied, { port: 8443 }), 'endpoint-in-use'],
    [
      'a control plane that becomes a worker',
      applied,
      as(applied, 'cp-3', ['worker']),
      'role-cannot-be-taken',
    ],
    [
      'a worker that becomes a balancer only',
      applied,
      as(applied, 'w-1', ['balancer']),
      'role-cannot-be-taken',
    ],
    ['a balancer that becomes a worker', applied, as(applied, 'lb-1', ['worker'])],
    [
      'another host with the name and other roles',
      applied,
      elsewhere(as(applied, 'cp-3', ['worker']), 'cp-3'),
    ],
    ['a further address of the endpoint', applied, both],
    ['a new endpoint before the balancers know its address', applied, moved, 'endpoint-in-use'],
    ['a new endpoint that the balancers know', both, moved],
    ['a new endpoint without the previous one', both, alone, 'endpoint-in-use'],
    ['the end of the previous endpoint', moved, alone],
    ['the return to the previous endpoint', moved, both],
    ['another VRRP router id', applied, { ...applied, virtualRouterId: 9 }, 'router-id-in-use'],
    [
      'another VRRP router id for the previous endpoint',
      both,
      from(moved, { also: [{ ...own, virtualRouterId: 8 }] }),
      'router-id-in-use',
    ],
    ['nginx instead of haproxy', applied, { ...applied, balancer: 'nginx-keepalived' }],
    ['a proxy on every node instead of a virtual IP', applied, local],
    [
      'another control plane as the endpoint, while the previous one still answers',
      local,
      from(local, { address: controlPlanes(applied)[1]?.address ?? '' }),
    ],
  ])('%s', (_, was, now, refused) => {
    expect(findUnsupportedChanges(was, now).map((change) => change.code)).toEqual(
      refused ? [problemCodes[refused]] : [],
    )
    expect(findUnsupportedChanges(was, now, { restored: true })).toEqual([])
  })

  it('is a return to the previous endpoint without the next one, which nodes may use since an interrupted change', () => {
    const refused = (desired: Cluster, begun: Cluster) =>
      findUnsupportedChanges(both, desired, { begun: [begun] }).map((change) => change.data)

    expect(refused(applied, moved)).toMatchObject([
      { was: '10.99.0.9:6443', now: '10.99.0.10:6443' },
    ])
    expect([refused(both, moved), refused(moved, moved), refused(applied, both)]).toEqual([
      [],
      [],
      [],
    ])
  })

  it('is rejected by an apply that continues a restore, because the new members would have no data', async () => {
    const world = fakeWorld(separate)
    try {
      const session = await world.session()
      mkdirSync(session.state.dir, { recursive: true })
      writeFileSync(session.state.cluster, JSON.stringify(changeOf(applied)))
      await recordRestore(session, 'b.age', 'begin')

      const intent = await withUnfinishedRestore(session, {}, async () => false)
      await expect(
        buildCluster(
          session,
          { provider: createHostsProvider(session.fleet) },
          () => false,
          intent,
        ),
      ).rejects.toMatchObject({
        errors: [{ problem: { code: problemCodes['etcd-cannot-move'] } }],
      })
    } finally {
      world.remove()
    }
  })
})
