import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { Problem } from '../../src/model/problem.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { type HostFacts, parseHostFacts } from '../../src/preflight/facts.js'
import type { FailedConnection } from '../../src/preflight/rules/cross-host.js'
import { disk, diskNeeds } from '../../src/preflight/rules/resources.js'
import { crossHostRules, rules } from '../../src/preflight/rules.js'
import { largeDisk } from './support/large-disk.js'

const cluster: Cluster = defaultCluster()
const [lb, , cp] = cluster.machines

const scriptOutput = `clock 1700000000000000000
processor x86_64
kernel 6.1.0-32-amd64
os debian 12 Debian GNU/Linux 12 (bookworm)
packages apt
systemd 252
boot aaaa
cpus 4
memory 8000000
swap 0
disk 50000000000
cgroup cgroup2fs
ip [{"ifname":"eth0","mtu":1500,"addr_info":[{"family":"inet","local":"ADDRESS","prefixlen":24}]}]
listens 0.0.0.0:22 sshd
listens 127.0.0.53%lo:53 systemd-resolve
name-server 10.0.0.1 yes
latency 1200
clock 1700000001000000000
`

const buildFacts = (address: string, extraLines = ''): HostFacts =>
  parseHostFacts(
    scriptOutput.replace('ADDRESS', address) + largeDisk + extraLines,
    1_700_000_000_000,
    1_700_000_001_000,
  )

const toProblemNames = (problems: readonly Problem[]): string[] =>
  problems.map(({ code, severity }) => {
    const name = Object.entries(problemCodes).find(([, candidate]) => candidate === code)?.[0]
    return severity === 'warning' ? `${name} (warning)` : `${name}`
  })

/** The problems of a control plane with these additional lines or facts. */
const findProblems = (overrides: string | Partial<HostFacts>, machine = cp): string[] => {
  if (!machine) throw new Error('no such machine')

  const facts =
    typeof overrides === 'string'
      ? buildFacts(machine.address, overrides)
      : { ...buildFacts(machine.address), ...overrides }

  return toProblemNames(
    rules.flatMap((rule) => rule({ cluster, machine, facts, allowUntestedOs: false })),
  )
}

it.each([
  ['2.4.2', ['apparmor-denies-signals (warning)']],
  ['2.4.4', []],
])(
  'warns of stacked AppArmor profiles only if containerd %s denies their signals',
  (containerd, expected) => {
    const subject = {
      cluster: { ...cluster, componentVersions: { containerd } },
      machine: cp,
      facts: buildFacts(cp.address, 'apparmor stacks\n'),
      allowUntestedOs: false,
    }

    expect(toProblemNames(rules.flatMap((rule) => rule(subject)))).toEqual(expected)
  },
)

it('parses the facts of a host', () => {
  expect(
    buildFacts(
      '10.99.0.21',
      'container-of moby\ncontainer-of moby\ndrops inet filter input input\n',
    ),
  ).toMatchObject({
    processor: 'amd64',
    os: { id: 'debian', version: '12', name: 'Debian GNU/Linux 12 (bookworm)' },
    mtu: { eth0: 1500 },
    listeners: [
      { address: '0.0.0.0', port: 22, program: 'sshd' },
      { address: '127.0.0.53', port: 53, program: 'systemd-resolve' },
    ],
    containers: { moby: 2 },
    filters: ['inet filter input input'],
    diskLatencyMs: 1.2,
    clock: { leastMs: 0, mostMs: 0 },
  })
})

it('finds no problem on a suitable host', () => {
  expect(findProblems('')).toEqual([])
  expect(findProblems('', lb)).toEqual([])
})

it('measures each disk on which quorate and Kubernetes write', () => {
  /** Mount points with their free space in MiB. */
  const findShortages = (disks: Record<string, number>): unknown[] => {
    if (!cp) throw new Error('no control plane')

    const spaces = Object.keys(diskNeeds).flatMap((directory) => {
      const mount = disks[directory] === undefined ? '/' : directory
      const freeMiB = disks[mount]
      return freeMiB === undefined
        ? []
        : [{ folder: directory, freeBytes: freeMiB * 1024 ** 2, disk: mount, mount }]
    })

    const facts = { ...buildFacts(cp.address), spaces }
    return disk({ cluster, machine: cp, facts, allowUntestedOs: false }).map(({ data }) => data)
  }

  expect(findShortages({ '/': 4095 })).toEqual([{ folder: '/', freeMiB: 4095, needMiB: 4096 }])
  expect(findShortages({ '/': 4096 })).toEqual([])
  expect(
    findShortages({ '/': 4096, '/var/lib/etcd': 300, '/var/log': 300, '/opt/cni/bin': 300 }),
  ).toEqual([
    { folder: '/var/lib/etcd', freeMiB: 300, needMiB: 1280 },
    { folder: '/var/log', freeMiB: 300, needMiB: 384 },
  ])
  // A disk that could not be measured.
  expect(findShortages({})).toHaveLength(Object.keys(diskNeeds).length)
})

const debian = { id: 'debian', version: '12', name: 'Debian' }

const rocky = {
  os: { id: 'rocky', version: '9.4', name: 'Rocky Linux' },
  packageManager: 'dnf',
} as const

const cases: [Partial<HostFacts> | string, string[]][] = [
  [{ os: { ...debian, version: '11' }, systemd: 247 }, ['operating-system-unsupported']],
  [
    { os: { id: 'alpine', version: '3', name: 'Alpine' }, packageManager: 'none' },
    ['operating-system-unsupported'],
  ],
  [rocky, ['operating-system-not-tried (warning)']],
  [{ ...rocky, systemd: 239 }, ['operating-system-unsupported']],
  [
    { ...rocky, lacks: ['perl'], selinux: true },
    ['operating-system-not-tried (warning)', 'host-lacks-programs', 'selinux-enforcing'],
  ],
  [
    { os: { id: 'ubuntu', version: '24.04', name: 'Ubuntu' } },
    ['operating-system-not-tried (warning)'],
  ],
  [{ processor: 'arm64' }, []],
  [{ processor: 'riscv64' }, ['processor-type-differs']],
  [{ kernel: '5.10.0-30-amd64' }, ['kernel-too-old']],
  [{ missingModules: ['br_netfilter'] }, ['kernel-module-missing']],
  [{ missingModules: ['br_netfilter'], container: 'lxc' }, []],
  [{ cgroupVersion: 1 }, ['cgroup-version-1']],
  [{ selinux: true }, ['selinux-enforcing (warning)']],
  ['reboots 02:00\n', ['host-reboots-itself (warning)']],
  ['overcommit 2\n', ['host-memory-strict (warning)']],
  [{ cpus: 1 }, ['one-processor (warning)']],
  [{ memoryBytes: 1024 ** 3 }, ['host-memory-small (warning)']],
  [{ swapBytes: 1024 ** 3 }, ['host-swap-on (warning)']],
  [{ swapBytes: 1024 ** 3, kernel: '6.12.1' }, []],
  [{ diskLatencyMs: 35 }, ['host-disk-slow (warning)']],
  ['listens 0.0.0.0:10250 python3\n', ['port-in-use']],
  ['listens 127.0.0.1:6443 python3\n', []],
  ['listens *:6443 python3\nlistens [::]:2379 etcd\n', ['port-in-use', 'port-in-use']],
  ['unresolved deb.example\n', ['name-not-resolved']],
  [{ nameServers: [] }, ['name-server-missing']],
  [{ nameServers: [{ address: '10.0.0.1', answers: false }] }, ['name-server-silent (warning)']],
  [{ trusted: ['10.244.0.0/16'] }, ['firewalld-blocks-cluster']],
  [{ trusted: ['10.244.0.0/16', '10.99.0.0/24'] }, []],
  [{ virtualIpHolder: '02:00:00:00:00:01' }, ['virtual-ip-in-use']],
  [
    { leftovers: ['/var/lib/etcd/member', '/etc/cni/net.d/87-podman.conflist'] },
    ['cluster-leftovers'],
  ],
  [{ leftovers: ['/etc/cni/net.d/10-flannel.conflist'] }, ['cluster-leftovers']],
  [{ leftovers: ['/etc/cni/net.d/87-podman.conflist'] }, []],
  ['containerd-folder /data/containerd\n', ['containerd-folder-differs']],
  [{ containers: { moby: 3 } }, ['containers-running (warning)']],
]

it.each(cases)('%j: %j', (facts, problems) => expect(findProblems(facts)).toEqual(problems))

it('finds a process on the ports of MetalLB only if the cluster has it', () => {
  const worker = cluster.machines.find(
    (machine) => machine.name === 'w-1',
  ) as (typeof cluster.machines)[number]
  const swarmFacts = buildFacts(worker.address, 'listens *:7946 dockerd\n')

  const check = (loadBalancer: Cluster['loadBalancer']): string[] => {
    const subject = {
      cluster: { ...cluster, ...(loadBalancer ? { loadBalancer } : {}) },
      machine: worker,
      facts: swarmFacts,
    }

    return toProblemNames(rules.flatMap((rule) => rule({ ...subject, allowUntestedOs: false })))
  }

  expect([check(undefined), check({ addressPool: ['10.99.0.200-10.99.0.210'] })]).toEqual([
    [],
    ['port-in-use'],
  ])
})

it('rejects a balancer if its service is in use or its address is on no interface', () => {
  const inUse = { activeUnits: ['haproxy.service'], foreignConfigs: ['/etc/haproxy/haproxy.cfg'] }
  expect(findProblems(inUse, lb)).toEqual(['service-in-use'])
  expect(findProblems(inUse, cp)).toEqual([])
  expect(findProblems({ addresses: {} }, lb)).toEqual(['address-on-no-interface'])
})

const findCrossHostProblems = (
  change: Record<string, Partial<HostFacts>>,
  failures: FailedConnection[] = [],
): [string | undefined, string][] => {
  const facts = new Map(
    cluster.machines.map(
      ({ name, address }) =>
        [name, { ...buildFacts(address), bootId: name, ...change[name] }] as const,
    ),
  )

  const problems = crossHostRules.flatMap((rule) => rule({ cluster, facts, failures }))
  return problems.map((problem) => [problem.machine, toProblemNames([problem])[0] ?? ''])
}

it('compares hosts', () => {
  expect(findCrossHostProblems({})).toEqual([])
  expect(findCrossHostProblems({ 'cp-2': { clock: { leastMs: 59_000, mostMs: 61_000 } } })).toEqual(
    [['cp-2', 'host-clock-wrong']],
  )
  // A slow response does not prove a difference.
  expect(findCrossHostProblems({ 'cp-2': { clock: { leastMs: -3000, mostMs: 61_000 } } })).toEqual(
    [],
  )

  const skewedClocks = Object.fromEntries(
    cluster.machines.map(({ name }) => [name, { clock: { leastMs: -90_000, mostMs: -89_000 } }]),
  )
  expect(findCrossHostProblems(skewedClocks)).toEqual([['this computer', 'host-clock-wrong']])
  expect(findCrossHostProblems({ 'cp-2': { bootId: 'cp-1' } })).toEqual([
    ['cp-2', 'same-host-twice'],
  ])
  expect(findCrossHostProblems({ 'cp-2': { bootId: 'cp-1', container: 'lxc' } })).toEqual([])
  expect(findCrossHostProblems({ 'w-1': { mtu: { eth0: 1400 } } })).toEqual([
    ['w-1', 'packet-size-differs (warning)'],
  ])
})

it('reports a host that others cannot reach, unless its own firewall is the reason', () => {
  const blocked: FailedConnection[] = ['cp-1', 'cp-3'].map((from) => ({
    from,
    to: 'cp-2',
    port: 2380,
    reason: 'blocked',
  }))

  expect(findCrossHostProblems({}, blocked)).toEqual([['cp-2', 'host-port-blocked']])
  expect(
    findCrossHostProblems({ 'cp-2': { filters: ['ip filter INPUT input'] } }, blocked),
  ).toEqual([])
  expect(findCrossHostProblems({ 'cp-2': { trusted: [] } }, blocked)).toEqual([])
  expect(
    findCrossHostProblems({ 'cp-2': { trusted: ['10.244.0.0/16', '10.99.0.0/24'] } }, blocked),
  ).toEqual([['cp-2', 'host-port-blocked']])
  expect(
    findCrossHostProblems({}, [{ from: 'cp-1', to: 'cp-2', port: 2380, reason: 'stalled' }]),
  ).toEqual([['cp-2', 'large-packets-lost']])
})

it('does not blame a firewall for a port that a process has on another address', () => {
  const host = { 'cp-2': { listeners: [{ address: '127.0.0.1', port: 2380, program: 'nc' }] } }
  const findProblemsOf = (port: number, reason: string) =>
    findCrossHostProblems(host, [{ from: 'cp-1', to: 'cp-2', port, reason }])

  expect(findProblemsOf(2380, 'refused')).toEqual([])
  expect(findProblemsOf(2380, 'blocked')).toEqual([['cp-2', 'host-port-blocked']])
  expect(findProblemsOf(2379, 'refused')).toEqual([['cp-2', 'host-port-blocked']])
})
