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
import { fakeWorld } from '../operate/support/fake-world.js'
import { buildChangeRecord } from '../operate/support/state-root.js'

const applied = defaultCluster()

const withNetwork = (network: Partial<Cluster['network']>): Cluster => ({
  ...applied,
  network: { ...applied.network, ...network },
})

describe('a field that a running cluster cannot change', () => {
  it.each([
    ['podSubnet', '10.64.0.0/16'],
    ['serviceSubnet', '10.97.0.0/16'],
    ['dnsDomain', 'example.org'],
  ] as const)('is rejected by plan and apply: %s', async (field, value) => {
    const world = fakeWorld(withNetwork({ [field]: value }))
    try {
      const session = await world.session()
      mkdirSync(session.state.dir, { recursive: true })
      writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(applied)))

      const refusal = {
        errors: [
          {
            problem: {
              code: 'Q4063',
              data: { field: `spec.network.${field}`, was: applied.network[field], now: value },
            },
          },
        ],
      }

      await expect(planCluster(session, createHostsProvider(session.fleet))).rejects.toMatchObject(
        refusal,
      )
      await expect(
        buildCluster(session, { provider: createHostsProvider(session.fleet) }, () => false),
      ).rejects.toMatchObject(refusal)
    } finally {
      world.remove()
    }
  })
})

describe('a change that would leave the data or the clients behind', () => {
  const withExternalEtcd = (hosts: string[], overrides: Partial<ExternalEtcd> = {}): Cluster => ({
    ...applied,
    etcd: {
      external: {
        endpoints: hosts.map((host) => `https://${host}:2379`),
        caFile: 'a',
        certFile: 'b',
        keyFile: 'c',
        ...overrides,
      },
    },
    machines: applied.machines.map((machine) => ({
      ...machine,
      roles: machine.roles.filter((role) => role !== 'etcd'),
    })),
  })

  const separateEtcd: Cluster = {
    ...withExternalEtcd([]),
    etcd: {},
    machines: [
      ...withExternalEtcd([]).machines,
      { name: 'e-1', address: '10.99.0.61', roles: ['etcd'] },
    ],
  }

  /** While etcd moves, members of both kinds have the data. */
  const withMember = (
    cluster: Cluster,
    usedFrom: Cluster['etcd']['usedFrom'] & string,
  ): Cluster => ({
    ...cluster,
    machines: [...cluster.machines, ...separateEtcd.machines.slice(-1)],
    etcd: { usedFrom },
  })

  const withEndpoint = (cluster: Cluster, endpoint: Partial<Cluster['endpoint']>): Cluster => ({
    ...cluster,
    endpoint: { ...cluster.endpoint, ...endpoint },
  })

  const withRoles = (cluster: Cluster, name: string, roles: Role[]): Cluster => ({
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === name ? { ...machine, roles } : machine,
    ),
  })

  const withNewHost = (cluster: Cluster, name: string): Cluster => ({
    ...cluster,
    machines: cluster.machines.map((machine) =>
      machine.name === name ? { ...machine, address: '10.99.0.99' } : machine,
    ),
  })

  const newAddress = { address: '10.99.0.9', port: 6443, virtualRouterId: 9 }
  const oldAddress = {
    address: applied.endpoint.address,
    port: 6443,
    virtualRouterId: applied.virtualRouterId,
  }

  const bothAddresses = withEndpoint(applied, { also: [newAddress] })
  const movedEndpoint: Cluster = {
    ...withEndpoint(applied, { address: newAddress.address, also: [oldAddress] }),
    virtualRouterId: 9,
  }
  const newAddressOnly: Cluster = {
    ...movedEndpoint,
    endpoint: { address: newAddress.address, port: 6443 },
  }
  const nodeLocal = withEndpoint(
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
    ['managed etcd to an external one', applied, withExternalEtcd(['e']), 'etcd-cannot-move'],
    ['external etcd to a managed one', withExternalEtcd(['e']), applied, 'etcd-cannot-move'],
    [
      'another prefix',
      withExternalEtcd(['e']),
      withExternalEtcd(['e'], { prefix: '/blue' }),
      'etcd-cannot-move',
    ],
    [
      'another external etcd',
      withExternalEtcd(['e', 'f']),
      withExternalEtcd(['g']),
      'etcd-cannot-move',
    ],
    [
      'another member of the same external etcd',
      withExternalEtcd(['e', 'f']),
      withExternalEtcd(['f', 'g']),
    ],
    ['etcd on control planes to separate machines', applied, separateEtcd, 'etcd-cannot-move'],
    ['etcd on separate machines to control planes', separateEtcd, applied, 'etcd-cannot-move'],
    [
      'etcd on control planes to separate machines that have joined',
      withMember(applied, 'stacked'),
      separateEtcd,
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
      separateEtcd,
      withRoles(applied, 'e-1', ['control-plane', 'etcd']),
      'etcd-cannot-move',
    ],
    [
      'another address of the endpoint',
      applied,
      withEndpoint(applied, { address: '10.99.0.9' }),
      'endpoint-in-use',
    ],
    [
      'another port of the endpoint',
      applied,
      withEndpoint(applied, { port: 8443 }),
      'endpoint-in-use',
    ],
    [
      'a control plane that becomes a worker',
      applied,
      withRoles(applied, 'cp-3', ['worker']),
      'role-cannot-be-taken',
    ],
    [
      'a worker that becomes a balancer only',
      applied,
      withRoles(applied, 'w-1', ['balancer']),
      'role-cannot-be-taken',
    ],
    ['a balancer that becomes a worker', applied, withRoles(applied, 'lb-1', ['worker'])],
    [
      'another host with the name and other roles',
      applied,
      withNewHost(withRoles(applied, 'cp-3', ['worker']), 'cp-3'),
    ],
    ['an additional address of the endpoint', applied, bothAddresses],
    [
      'a new endpoint before the balancers know its address',
      applied,
      movedEndpoint,
      'endpoint-in-use',
    ],
    ['a new endpoint that the balancers know', bothAddresses, movedEndpoint],
    ['a new endpoint without the previous one', bothAddresses, newAddressOnly, 'endpoint-in-use'],
    ['the removal of the previous endpoint', movedEndpoint, newAddressOnly],
    ['the return to the previous endpoint', movedEndpoint, bothAddresses],
    ['another VRRP router id', applied, { ...applied, virtualRouterId: 9 }, 'router-id-in-use'],
    [
      'another VRRP router id for the previous endpoint',
      bothAddresses,
      withEndpoint(movedEndpoint, { also: [{ ...oldAddress, virtualRouterId: 8 }] }),
      'router-id-in-use',
    ],
    ['nginx instead of haproxy', applied, { ...applied, balancer: 'nginx-keepalived' }],
    ['a proxy on every node instead of a virtual IP', applied, nodeLocal],
    [
      'another control plane as the endpoint, while the previous one still responds',
      nodeLocal,
      withEndpoint(nodeLocal, { address: controlPlanes(applied)[1]?.address ?? '' }),
    ],
  ])('%s', (_, running, desired, refusal) => {
    expect(findUnsupportedChanges(running, desired).map((change) => change.code)).toEqual(
      refusal ? [problemCodes[refusal]] : [],
    )
    expect(findUnsupportedChanges(running, desired, { restored: true })).toEqual([])
  })

  it('is a return to the previous endpoint without the next one, which nodes may use since an interrupted change', () => {
    const listRefusals = (desired: Cluster, unfinished: Cluster) =>
      findUnsupportedChanges(bothAddresses, desired, { begun: [unfinished] }).map(
        (change) => change.data,
      )

    expect(listRefusals(applied, movedEndpoint)).toMatchObject([
      { was: '10.99.0.9:6443', now: '10.99.0.10:6443' },
    ])
    expect([
      listRefusals(bothAddresses, movedEndpoint),
      listRefusals(movedEndpoint, movedEndpoint),
      listRefusals(applied, bothAddresses),
    ]).toEqual([[], [], []])
  })

  it('is rejected by an apply that continues a restore, because the new members would have no data', async () => {
    const world = fakeWorld(separateEtcd)
    try {
      const session = await world.session()
      mkdirSync(session.state.dir, { recursive: true })
      writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(applied)))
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
