import { expect, it } from 'vitest'
import { sha256 } from '../../../src/base/sha256.js'
import { validateTakeover } from '../../../src/features/takeover/operate/validate.js'
import { runIdentityGuards } from '../../../src/operate/change/guards.js'
import { recordPath } from '../../../src/steps/edits/last-written.js'
import {
  buildBaseline,
  failingCheck,
  listProblemNames,
  passingCheck,
} from '../../operate/support/baseline.js'
import { buildChangeRecord } from '../../operate/support/state-root.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { adopted, keep, released } from './support/clusters.js'

const manifest = '/etc/kubernetes/manifests/kube-apiserver.yaml'

const machines = adopted.machines.map(({ name, address }) => ({
  name,
  address,
  files: name === 'cp-2' ? { [manifest]: sha256('found') } : {},
}))

const takeover = { v: 1, machines, objects: [] }

const ownersWithout = (emptyMachine = '') =>
  new Map(
    adopted.machines.map(({ name }) => [name, name === emptyMachine ? {} : { kubeletRuns: true }]),
  )

/** The names of the problems that refuse the takeover. `files` are the current files of cp-2. */
const listRefusals = async (
  baselineOverrides,
  {
    running = adopted,
    files = { [manifest]: 'found' },
    etcd = '3.6.5',
    overwrite = false,
    kernel = '6.1.0',
    pods = '',
    host = 'cgroup cgroup2fs\n',
  } = {},
) => {
  const digests = Object.entries(files).map(([path, text]) => `${sha256(text)}  ${path}\n`)
  return listProblemNames(
    await validateTakeover({
      baseline: buildBaseline(
        { kind: 'apply' },
        { cluster: running, owners: ownersWithout(), ...baselineOverrides },
        running,
      ),
      target: {
        fleet: fakeFleet(adopted.machines, (script) => ({
          stdout: script.includes('pods-reach.sh') ? pods : digests.join('') + host,
        })),
      },
      options: { overwrite },
      session: async () => ({
        ctx: {
          facts: async (machine) => ({
            machine,
            reachable: true,
            kernel: machine === 'w-1' ? kernel : '6.1.0',
          }),
          api: async () => undefined,
          etcd: [{ client: { status: async () => ({ version: etcd }) } }],
        },
      }),
    }),
  )
}

it('takes over a cluster as it was found, also with a node that is not Ready', async () => {
  expect(
    await listRefusals({
      takeover,
      checks: [passingCheck('endpoint/answers'), failingCheck('nodes/ready', 'w-1')],
    }),
  ).toEqual([])
})

it('does not begin without all etcd members, but continues', async () => {
  const checks = [failingCheck('etcd/voting', 'cp-1')]
  expect(await listRefusals({ takeover, checks })).toEqual(['cluster-unhealthy'])
  expect(await listRefusals({ takeover, checks, intended: buildChangeRecord(adopted) })).toEqual([])
})

it('does not lose a manual edit, and does not mistake its own change for one', async () => {
  const files = { [manifest]: 'edited' }
  expect(await listRefusals({ takeover }, { files })).toEqual(['changed-since-adoption cp-2'])
  expect(await listRefusals({ takeover }, { files, overwrite: true })).toEqual([])
  expect(
    await listRefusals({ takeover }, { files: { ...files, [recordPath(manifest)]: 'edited' } }),
  ).toEqual([])
})

it('does not downgrade etcd', async () => {
  expect(await listRefusals({ takeover }, { etcd: '3.6.100' })).toEqual(['etcd-would-be-older'])

  const running = { ...adopted, keep: { ...adopted.keep, etcdImage: 'etcd:3.6.100-0' } }
  expect(await listRefusals({ takeover }, { running, etcd: '3.6.100' })).toEqual([])
  expect(await listRefusals({ cluster: adopted }, { running, etcd: '3.6.100' })).toEqual([
    'etcd-would-be-older',
  ])
})

it('replaces kept components only after the takeover, and changes the version only with them', async () => {
  expect(await listRefusals({ takeover, cluster: released })).toEqual(['takeover-unfinished'])
  expect(await listRefusals({ cluster: released })).toEqual([])

  const running = { ...adopted, kubernetesVersion: 'v1.36.3' }
  expect(await listRefusals({ cluster: adopted }, { running })).toEqual(['kept-programs-outdated'])
  expect(await listRefusals({ cluster: released }, { running })).toEqual([])

  const withProxy = (image) => ({
    cluster: { ...released, keep: { kubeProxy: { mode: 'iptables', image } } },
  })

  expect(await listRefusals(withProxy('kube-proxy:v1.36.3'), { running })).toEqual([
    'kept-programs-outdated',
  ])
  expect(
    await listRefusals(withProxy(`kube-proxy:${released.kubernetesVersion}`), { running }),
  ).toEqual([])
})

it('gives kube-proxy the mode nftables only if every kernel supports it', async () => {
  expect(await listRefusals({ takeover }, { kernel: '5.10.0' })).toEqual([])
  expect(await listRefusals({ cluster: released }, { kernel: '5.10.0' })).toEqual([
    'kernel-too-old w-1',
  ])
})

it('does not replace the binaries of a node with cgroups v1, or with the data of containerd in another directory', async () => {
  const host = 'cgroup tmpfs\ncontainerd-folder /data/containerd\n'
  expect(await listRefusals({ takeover }, { host })).toEqual([])
  expect(await listRefusals({ cluster: released }, { host })).toEqual(
    expect.arrayContaining(['cgroup-version-1 w-1', 'containerd-folder-differs w-1']),
  )
})

it('drains only a healthy cluster, but repairs a host that was reinstalled', async () => {
  const cluster = {
    ...adopted,
    machines: adopted.machines.map((machine) =>
      machine.name === 'cp-1' ? { ...machine, keep: undefined } : machine,
    ),
  }

  const checks = [failingCheck('etcd/voting', 'cp-1')]
  expect(await listRefusals({ cluster, checks })).toEqual(['cluster-unhealthy'])

  const owners = ownersWithout('cp-1')
  expect(await listRefusals({ cluster, checks, owners })).toEqual([])
  expect(
    await listRefusals({ cluster, checks, owners, takeover, intended: buildChangeRecord(adopted) }),
  ).toEqual([])
})

it('sends no pods to a virtual IP that they cannot reach', async () => {
  expect(await listRefusals({ takeover }, { pods: 'server\nserver\n' })).toEqual([
    'pods-cannot-reach-endpoint',
  ])
  expect(await listRefusals({ takeover }, { pods: 'server\nendpoint\n' })).toEqual([])

  const cluster = { ...adopted, keep: { ...adopted.keep, podsBypassBalancer: true } }
  expect(await listRefusals({ takeover, cluster }, { pods: 'server\n' })).toEqual([])
})

it('refuses keep for a new machine', async () => {
  const cluster = {
    ...adopted,
    machines: [
      ...adopted.machines,
      { name: 'w-9', address: '10.99.0.99', roles: ['worker'], keep },
    ],
  }

  expect(await listRefusals({ cluster })).toEqual(['nothing-to-keep w-9'])
})

it('refuses maintenance and drills until the takeover has ended, and leave while components are kept', () => {
  const runGuards = (kind, baselineOverrides = {}, cluster = adopted) =>
    listProblemNames(runIdentityGuards(buildBaseline({ kind }, { cluster, ...baselineOverrides })))

  for (const kind of ['maintenance', 'drill']) {
    expect(runGuards(kind, { takeover })).toEqual(['takeover-unfinished'])
    expect(runGuards(kind, { takeover: { ...takeover, ended: true } })).toEqual([])
  }

  for (const kind of ['apply', 'restore', 'operation']) {
    expect(runGuards(kind, { takeover })).toEqual([])
  }
  expect([runGuards('removal'), runGuards('removal', {}, released)]).toEqual([
    ['adopted-cluster-stays'],
    [],
  ])
})
