import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import { fakeFleet } from '../../src/machine/fake.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { Problem } from '../../src/model/problem.js'
import type { ChangeContext } from '../../src/operate/change/context.js'
import { createHostsProvider } from '../../src/operate/provider/hosts.js'
import {
  inspectHosts,
  validateNewHosts,
} from '../../src/operate/reconcile/validation/inspect-hosts.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { readCertificate } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { caDigest } from '../../src/render/identity.js'
import { largeDisk } from '../preflight/large-disk.js'

const clusterOf = (workers: number): Cluster => {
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
const processor = process.arch === 'arm64' ? 'aarch64' : 'x86_64'

/** The start of an etcd log: a record with the ids of the member and of this cluster. */
const logOf = (cluster: number): string =>
  Buffer.from([10, 0, 0, 0, 0, 0, 0, 0, 8, 1, 16, 7, 26, 4, 8, 1, 16, cluster]).toString('base64')

/**
 * Hosts without problems, except for these additional lines. `away` does not respond. `data` is the
 * etcd cluster of their data.
 */
const hosts = (
  cluster: Cluster,
  more: Record<string, string> = {},
  away = '',
  data: Record<string, number> = {},
) =>
  fakeFleet(cluster.machines, (script, { name, address }) => {
    if (name === away) throw new Error('no route to host')
    if (script.includes('/member/wal')) return { stdout: logOf(data[name] ?? 0) }
    if (!script.includes('guest/preflight/facts.sh')) return {}

    const clock = `clock ${Date.now()}000000`
    const system = `CPU ${processor}\nkernel 6.1.0\nos debian 12 Debian\npackages apt\nsystemd 252\nboot ${name}\ncpus 4\nmemory 8000000\nswap 0\ndisk 50000000000\ncgroup cgroup2fs`
    const network = `ip [{"ifname":"eth0","mtu":1500,"addr_info":[{"family":"inet","local":"${address}","prefixlen":24}]}]\nname-server 10.0.0.1 yes`
    return { stdout: [clock, system, network, largeDisk, more[name] ?? '', clock].join('\n') }
  })

const stopped = async (
  cluster: Cluster,
  fleet: ReturnType<typeof hosts>,
  members: string[] = [],
  silent: string[] = [],
): Promise<string[]> => {
  const warnings: Problem[] = []
  const emit = (event: { type: string; problem?: Problem }): void =>
    void (event.problem && warnings.push(event.problem))

  const target = { cluster, fleet, provider: createHostsProvider(fleet), state }
  const baseline = {
    owners: new Map(members.map((name) => [name, { caDigest: 'own' }])),
    connectionErrors: new Map(silent.map((name) => [name, new Error('no route to host')])),
  }

  const errors = await validateNewHosts({
    target,
    baseline,
    options: { emit, signal },
  } as unknown as ChangeContext)

  return [...warnings, ...errors].map((one) =>
    `${one.machine ?? ''} ${one.code} ${one.severity}`.trim(),
  )
}

it('inspects a hundred hosts at the same time', async () => {
  const cluster = clusterOf(95)
  const fleet = hosts(cluster)
  let [open, most] = [0, 0]

  for (const machine of fleet.fakes.values()) {
    const sh = machine.sh.bind(machine)
    machine.sh = async (...args) => {
      most = Math.max(most, ++open)
      await new Promise((resolve) => setImmediate(resolve))
      open--
      return sh(...args)
    }
  }

  const { hosts: seen, problems } = await inspectHosts({ cluster, fleet, state }, new Set(), {
    signal,
  })
  expect(problems).toEqual([])
  expect(seen.filter((one) => one.status === 'ready')).toHaveLength(100)
  expect(most).toBeGreaterThanOrEqual(100)
})

it('stops the creation of a cluster if there are errors, and only reports warnings', async () => {
  const cluster = clusterOf(2)
  const more = { 'cp-1': 'listens *:10250 x', 'cp-2': 'container-of moby' }
  expect(await stopped(cluster, hosts(cluster, { 'cp-2': 'container-of moby' }))).toEqual([
    'cp-2 Q4221 warning',
  ])
  expect(await stopped(cluster, hosts(cluster, more, 'w-1'), [], ['w-1'])).toEqual([
    'cp-2 Q4221 warning',
    'w-1 Q4012 error',
    'cp-1 Q4210 error',
    'Q4222 error',
  ])
})

it('does not inspect members again, and allows changes while a machine is down', async () => {
  const cluster = clusterOf(2)
  const names = cluster.machines.map((machine) => machine.name)
  const fleet = hosts(cluster, { 'cp-1': 'listens *:10250 kubelet' }, 'w-1')
  expect(await stopped(cluster, fleet, names)).toEqual([])

  const others = names.filter((name) => name !== 'w-1')
  expect(await stopped(cluster, fleet, others, ['w-1'])).toEqual([])
  expect([...fleet.fakes.values()].flatMap((one) => one.scripts)).toEqual([])
})

const leftovers =
  'there /etc/kubernetes/manifests/etcd.yaml\nthere /var/lib/etcd/member\nlistens *:2379 etcd'

it('recognises a member that was too slow to report its owner, and does not inspect it', async () => {
  const cluster = clusterOf(1)
  await openPki(state.pki)

  const own = `CA ${caDigest((await readCertificate(state.pki)) ?? '')}\nname prod\n${leftovers}`
  const members = cluster.machines.map((machine) => machine.name).filter((name) => name !== 'cp-2')
  expect(await stopped(cluster, hosts(cluster, { 'cp-2': own }), members)).toEqual([])
  expect(await stopped(cluster, hosts(cluster, { 'cp-2': own }), [])).toEqual([])
})

it('never proposes to delete the data of a cluster whose owner is known', async () => {
  const cluster = clusterOf(1)
  const of = (name: string): string =>
    `CA ${'a'.repeat(64)}\n${name}${leftovers.replace(/\nlistens.*/, '')}`

  const more = { 'cp-1': of('name prod\n'), 'cp-2': of('name other\n'), 'cp-3': of('') }
  expect(await stopped(cluster, hosts(cluster, more))).toEqual([
    'cp-1 Q4049 error',
    'cp-2 Q4048 error',
    'cp-3 Q4048 error',
    'Q4222 error',
  ])
})

it('accepts a reinstalled control plane with its etcd data, but no data of another cluster', async () => {
  const cluster = clusterOf(1)
  const members = cluster.machines.map((machine) => machine.name).filter((name) => name !== 'cp-2')
  const more = { 'cp-2': 'there /var/lib/etcd/member' }
  expect(
    await stopped(cluster, hosts(cluster, more, '', { 'cp-1': 5, 'cp-2': 5 }), members),
  ).toEqual([])
  expect(
    await stopped(cluster, hosts(cluster, more, '', { 'cp-1': 5, 'cp-2': 6 }), members),
  ).toEqual(['cp-2 Q4220 error', 'Q4222 error'])
})
