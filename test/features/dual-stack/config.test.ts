import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { formatIpv6, parseIpv6 } from '../../../src/base/ipv6.js'
import { addMachines, moveMachine } from '../../../src/config/edit-machines.js'
import { findUnsupportedChanges } from '../../../src/config/immutable-fields.js'
import { loadCluster } from '../../../src/config/load.js'
import { listPodCidrs } from '../../../src/config/pod-cidr.js'
import { findFreeIpv6Address } from '../../../src/features/dual-stack/model.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { packageFile } from '../../../src/package.js'

const example = readFileSync(packageFile('examples/dual-stack.yaml'), 'utf8')

const load = (edit = (_spec) => {}) => {
  const file = parse(example)
  edit(file.spec)
  return loadCluster(stringify(file), 'x.yaml')
}

const toMessages = (problems) => problems.map((problem) => getProblemTexts(problem).message)

const set = (path: string, value: unknown) => (spec) => {
  const keys = path.split('.')
  keys.slice(0, -1).reduce((mapping, key) => mapping[key], spec)[keys.at(-1)] = value
}

it('an IPv6 address survives its conversion to a number', () => {
  fc.assert(
    fc.property(
      fc.bigInt(0n, 2n ** 128n - 1n),
      fc.nat(127),
      (bits, shift) => parseIpv6(formatIpv6(bits >> BigInt(shift))) === bits >> BigInt(shift),
    ),
  )

  expect(['::', 'FD00:0::1', '::ffff:1.2.3.4', 'fe80::1%eth0', '1.2.3.4'].map(parseIpv6)).toEqual([
    0n,
    (0xfd00n << 112n) + 1n,
    0xffff01020304n,
    undefined,
    undefined,
  ])
})

it('a node has the same position in both pod subnets', () => {
  const { cluster } = load()
  expect(listPodCidrs(cluster, cluster.machines[0])).toEqual([
    '10.244.21.0/24',
    'fd00:10:244:15::/64',
  ])
})

it.each([
  ['network.ipv6', undefined, 'has no effect without spec.network.ipv6'],
  ['network.ipv6.podSubnet', '10.0.0.0/8', 'not a global or unique local IPv6 subnet'],
  ['network.ipv6.podSubnet', 'fd00:1::/64', 'between a /48 and a /60'],
  ['network.ipv6.podSubnet', 'fd00:1::/60', 'no /64 left for m-1'],
  ['network.ipv6.podSubnet', 'fd00:10:96::/48', 'overlap'],
  ['network.ipv6.serviceSubnet', 'fd00:1::1/112', 'host bits'],
  ['machines.1.ipv6Address', undefined, 'spec.machines[1] has no ipv6Address'],
  ['machines.1.ipv6Address', 'fe80::1', 'not a global or unique local IPv6 address'],
  ['machines.1.ipv6Address', 'fd00:1::1/64', 'not a global or unique local IPv6 address'],
  ['machines.1.ipv6Address', 'FD00:10:99:0::21', 'as is spec.machines[0].ipv6Address'],
  ['endpoint.ipv6Address', 'fd00:10:96::5', 'which is in spec.network.ipv6.serviceSubnet'],
  ['balancer', 'haproxy-pacemaker', 'not supported with the balancer haproxy-pacemaker'],
  ['kubeProxy', { config: { mode: 'userspace' } }, 'spec.kubeProxy.config.mode is "userspace"'],
])('%s: %j is one mistake', (path, value, message) => {
  expect(toMessages(load(set(path, value)).problems)).toEqual([expect.stringContaining(message)])
})

describe('a running cluster', () => {
  const listRefusals = (before, after) =>
    toMessages(findUnsupportedChanges(load(before).cluster, load(after).cluster))

  it('keeps its IPv6 subnets and addresses, however they are spelt', () => {
    expect(
      listRefusals(undefined, set('network.ipv6', { podSubnet: 'FD00:10:244:0::/48' })),
    ).toEqual([])
    expect(listRefusals(undefined, set('endpoint.ipv6Address', undefined))).toEqual([])
    expect(listRefusals(undefined, set('network.ipv6.podSubnet', 'fd01::/48'))).toEqual([
      expect.stringContaining('podSubnet'),
    ])
    expect(listRefusals(undefined, set('machines.0.ipv6Address', 'fd01::1'))).toEqual([
      expect.stringContaining('ipv6Address'),
    ])

    const removeIpv6 = (spec) => {
      for (const owner of [spec.endpoint, ...spec.machines]) delete owner.ipv6Address
      delete spec.network
    }

    expect([
      ...listRefusals(removeIpv6, undefined),
      ...listRefusals(undefined, removeIpv6),
    ]).toHaveLength(2)
  })

  it('changes the mode of kube-proxy only to nftables', () => {
    const modes = ['nftables', 'iptables', 'ipvs'].map((mode) =>
      set('kubeProxy', { config: { mode } }),
    )
    expect(
      modes.map((before) => modes.map((after) => listRefusals(before, after).length).join('')),
    ).toEqual(['011', '001', '010'])
  })
})

it('a machine that is added or replaced gets its IPv6 address', () => {
  const ipv6Address = findFreeIpv6Address(load().cluster)
  const added = addMachines(example, [
    { name: 'w-1', address: '10.99.0.31', ipv6Address, roles: ['worker'] },
  ])
  const { machines } = loadCluster(
    moveMachine(added, 'm-1', '10.99.0.24', 'fd00:1::'),
    'x.yaml',
  ).cluster

  expect(machines.map((machine) => `${machine.address} ${machine.ipv6Address}`)).toEqual([
    '10.99.0.24 fd00:1::',
    '10.99.0.22 fd00:10:99::22',
    '10.99.0.23 fd00:10:99::23',
    '10.99.0.31 fd00:10:99::24',
  ])
})
