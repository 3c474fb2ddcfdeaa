import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../../src/config/init.js'
import { loadCluster } from '../../../../src/config/load.js'
import type { Cluster } from '../../../../src/model/cluster.js'
import type { Problem } from '../../../../src/model/problem.js'
import type { ChangeContext } from '../../../../src/operate/change/context.js'
import { createHostsProvider } from '../../../../src/operate/provider/hosts.js'
import {
  inspectHosts,
  validateNewHosts,
} from '../../../../src/operate/reconcile/validation/inspect-hosts.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import { readCertificate } from '../../../../src/pki/cas.js'
import { openPki } from '../../../../src/pki/pki.js'
import { caDigest } from '../../../../src/render/identity.js'
import { createFakeNetwork } from '../../../preflight/network/support/fake-network.js'
import { largeDisk } from '../../../preflight/support/large-disk.js'
import { fakeFleet } from '../../../support/fake-machine.js'

const buildTestCluster = (workers: number): Cluster => {
  const { cluster } = loadCluster(
    renderInitialClusterFile({ name: 'prod', controlPlanes: 3, workers, balancers: 2, zones: 3 }),
    'prod.yaml',
  )
  if (!cluster) throw new Error('the file of this test does not load')

  return cluster
}

const signal = new AbortController().signal
const root = mkdtempSync(join(tmpdir(), 'quorate-preflight-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
const state = getStateDir('prod', 'hosts', root)
const architecture = process.arch === 'arm64' ? 'aarch64' : 'x86_64'

/** The start of an etcd WAL: a record with the ids of the member and of this cluster. */
const encodeWalHeader = (clusterId: number): string =>
  Buffer.from([10, 0, 0, 0, 0, 0, 0, 0, 8, 1, 16, 7, 26, 4, 8, 1, 16, clusterId]).toString('base64')

/**
 * Hosts without problems, except for the lines in `extraFacts`. `etcdClusterIds` says which etcd
 * cluster the data on each host belongs to.
 */
const createHosts = (
  cluster: Cluster,
  extraFacts: Record<string, string> = {},
  unreachableHost = '',
  etcdClusterIds: Record<string, number> = {},
) => {
  const { respond } = createFakeNetwork()

  return fakeFleet(cluster.machines, (script, machine, options) => {
    const { name, address } = machine
    if (name === unreachableHost) throw new Error('no route to host')
    if (script.includes('/member/wal')) {
      return { stdout: encodeWalHeader(etcdClusterIds[name] ?? 0) }
    }
    if (!script.includes('guest/preflight/facts.sh')) return respond(script, machine, options)

    const clock = `clock ${Date.now()}000000`
    const system = `processor ${architecture}\nkernel 6.1.0\nos debian 12 Debian\npackages apt\nsystemd 252\nboot ${name}\ncpus 4\nmemory 8000000\nswap 0\ndisk 50000000000\ncgroup cgroup2fs`
    const network = `ip [{"ifname":"eth0","mtu":1500,"addr_info":[{"family":"inet","local":"${address}","prefixlen":24}]}]\nname-server 10.0.0.1 yes`
    return { stdout: [clock, system, network, largeDisk, extraFacts[name] ?? '', clock].join('\n') }
  })
}

const listProblems = async (
  cluster: Cluster,
  fleet: ReturnType<typeof createHosts>,
  members: string[] = [],
  unreachable: string[] = [],
): Promise<string[]> => {
  const warnings: Problem[] = []
  const emit = (event: { type: string; problem?: Problem }): void =>
    void (event.problem && warnings.push(event.problem))

  const target = { cluster, fleet, provider: createHostsProvider(fleet), state }
  const baseline = {
    intent: { kind: 'apply' },
    files: [],
    owners: new Map(members.map((name) => [name, { caDigest: 'own' }])),
    connectionErrors: new Map(unreachable.map((name) => [name, new Error('no route to host')])),
  }

  const errors = await validateNewHosts({
    target,
    baseline,
    options: { emit, signal },
  } as unknown as ChangeContext)

  return [...warnings, ...errors].map((problem) =>
    `${problem.machine ?? ''} ${problem.code} ${problem.severity}`.trim(),
  )
}

it('inspects a hundred hosts at the same time', async () => {
  const cluster = buildTestCluster(95)
  const fleet = createHosts(cluster)
  let [inFlight, maxInFlight] = [0, 0]

  for (const machine of fleet.fakes.values()) {
    const sh = machine.sh.bind(machine)
    machine.sh = async (...args) => {
      maxInFlight = Math.max(maxInFlight, ++inFlight)
      await new Promise((resolve) => setImmediate(resolve))
      inFlight--
      return sh(...args)
    }
  }

  const { hosts: reports, problems } = await inspectHosts({ cluster, fleet, state }, new Set(), {
    signal,
  })

  expect(problems).toEqual([])
  expect(reports.filter((host) => host.status === 'ready')).toHaveLength(100)
  expect(maxInFlight).toBeGreaterThanOrEqual(100)
})

it('stops the creation of a cluster if there are errors, and only reports warnings', async () => {
  const cluster = buildTestCluster(2)
  const extraFacts = { 'cp-1': 'listens *:10250 x', 'cp-2': 'container-of moby' }

  expect(
    await listProblems(cluster, createHosts(cluster, { 'cp-2': 'container-of moby' })),
  ).toEqual(['cp-2 Q4221 warning'])
  expect(await listProblems(cluster, createHosts(cluster, extraFacts, 'w-1'), [], ['w-1'])).toEqual(
    ['cp-2 Q4221 warning', 'w-1 Q4012 error', 'cp-1 Q4210 error', 'Q4222 error'],
  )
})

it('does not inspect members again, and allows changes while a machine is down', async () => {
  const cluster = buildTestCluster(2)
  const names = cluster.machines.map((machine) => machine.name)
  const fleet = createHosts(cluster, { 'cp-1': 'listens *:10250 kubelet' }, 'w-1')

  expect(await listProblems(cluster, fleet, names)).toEqual([])

  const others = names.filter((name) => name !== 'w-1')
  expect(await listProblems(cluster, fleet, others, ['w-1'])).toEqual([])
  expect([...fleet.fakes.values()].flatMap((machine) => machine.scripts)).toEqual([])
})

const leftovers =
  'there /etc/kubernetes/manifests/etcd.yaml\nthere /var/lib/etcd/member\nlistens *:2379 etcd'

it('recognises a member that was too slow to report its owner, and does not inspect it', async () => {
  const cluster = buildTestCluster(1)
  await openPki(state.pki)

  const memberFacts = `authority ${caDigest((await readCertificate(state.pki)) ?? '')}\nname prod\n${leftovers}`
  const members = cluster.machines.map((machine) => machine.name).filter((name) => name !== 'cp-2')
  expect(
    await listProblems(cluster, createHosts(cluster, { 'cp-2': memberFacts }), members),
  ).toEqual([])
  expect(await listProblems(cluster, createHosts(cluster, { 'cp-2': memberFacts }), [])).toEqual([])
})

it('never proposes to delete the data of a cluster whose owner is known', async () => {
  const cluster = buildTestCluster(1)
  const renderForeignFacts = (name: string): string =>
    `authority ${'a'.repeat(64)}\n${name}${leftovers.replace(/\nlistens.*/, '')}`

  const extraFacts = {
    'cp-1': renderForeignFacts('name prod\n'),
    'cp-2': renderForeignFacts('name other\n'),
    'cp-3': renderForeignFacts(''),
  }
  expect(await listProblems(cluster, createHosts(cluster, extraFacts))).toEqual([
    'cp-1 Q4049 error',
    'cp-2 Q4048 error',
    'cp-3 Q4048 error',
    'Q4222 error',
  ])
})

it('accepts a reinstalled control plane with its etcd data, but no data of another cluster', async () => {
  const cluster = buildTestCluster(1)
  const members = cluster.machines.map((machine) => machine.name).filter((name) => name !== 'cp-2')
  const extraFacts = { 'cp-2': 'there /var/lib/etcd/member' }

  expect(
    await listProblems(
      cluster,
      createHosts(cluster, extraFacts, '', { 'cp-1': 5, 'cp-2': 5 }),
      members,
    ),
  ).toEqual([])
  expect(
    await listProblems(
      cluster,
      createHosts(cluster, extraFacts, '', { 'cp-1': 5, 'cp-2': 6 }),
      members,
    ),
  ).toEqual(['cp-2 Q4220 error', 'Q4222 error'])
})

it.each([
  ['modules', 'v1.37.3', ['Q4404']],
  ['releases', 'v1.34.1', ['Q4404']],
  ['releases', 'v1.37.3', []],
] as const)(
  'warns of nftables sets with %s of %s: %j',
  async (source, kubernetesVersion, codes) => {
    const cluster = { ...buildTestCluster(1), kubernetesVersion }
    const fleet = createHosts(cluster, { 'w-1': 'nft 1.1.3\ntyped-set own/bad' })
    const { problems } = await inspectHosts({ cluster, fleet, state }, new Set(), {
      signal,
      source,
    })

    expect(problems.map(({ code }) => code)).toEqual(codes)
  },
)

it('requires the port and the module of VXLAN only on nodes that use it', async () => {
  const plain = buildTestCluster(1)
  const cluster: Cluster = { ...plain, network: { ...plain.network, encapsulation: 'vxlan' } }
  const extraFacts = { 'w-1': 'listens-udp 0.0.0.0:4789', 'lb-1': 'listens-udp 0.0.0.0:4789' }
  const fleet = createHosts(cluster, extraFacts)

  expect(await listProblems(plain, createHosts(plain, extraFacts))).toEqual([])
  expect(await listProblems(cluster, fleet)).toEqual(['w-1 Q4210 error', 'Q4222 error'])
  expect(fleet.fakes.get('w-1')?.scripts[0]).toContain('/sys/module/vxlan')
  expect(fleet.fakes.get('lb-1')?.scripts[0]).not.toContain('/sys/module/vxlan')
})
