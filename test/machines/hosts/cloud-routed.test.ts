// examples/cloud.yaml on servers with routed /32 addresses, an MTU of 1450 and a public interface.

import { readFileSync } from 'node:fs'
import { beforeAll, expect, it } from 'vitest'
import { parse } from 'yaml'
import { packageFile } from '../../../src/package.js'
import { passQuickDrill } from '../../support/drill/quick-drill.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import {
  gateway,
  getPublicAddress,
  plugPublicInterface,
  publicGateway,
  runInNetwork,
  setUpRoutedNetwork,
} from '../../support/hosts/cloud-networks.js'
import {
  countTunnelFrames,
  expectLargeResponses,
  inProbePod,
  sendVxlanPacket,
} from '../../support/hosts/pod-traffic.js'
import { startCheckingBalancer } from '../../support/lab/external-services.js'
import { inOrder } from '../../support/lab/in-order.js'

const name = 't-cloud-routed'
const { spec } = parse(readFileSync(packageFile('examples/cloud.yaml'), 'utf8'))
const { machines } = spec
const hosts = openBareHosts(name, machines)
const { lab, ok, sh } = hosts
const file = hosts.file({ ...spec, ssh: hosts.ssh })
let statesBefore = []

const parseCounters = (table) =>
  [...table.matchAll(/packets (\d+)/g)].map(([, count]) => Number(count))
const readCounters = async (host, table) => parseCounters(await sh(host, `nft list table ${table}`))

inOrder()

beforeAll(async () => {
  await hosts.boot()
  await setUpRoutedNetwork(lab, machines)
  statesBefore = await hosts.readStates()

  startCheckingBalancer(
    lab.paths.namespace,
    hosts.operator.cwd,
    spec.endpoint.address,
    machines.map(({ address }) => address),
  )

  runInNetwork(
    lab,
    `nft 'add table ip leaks
add chain ip leaks incoming { type filter hook prerouting priority -400; }
add rule ip leaks incoming iifname public ip daddr { 10.99.0.0/24, 10.244.0.0/16 } counter
add rule ip leaks incoming iifname public udp dport 4789 counter'`,
  )
})

it('comes up, passes its checks, and has nothing to do the second time', async () => {
  await ok('apply', file)
  await ok('check', file)

  expect(JSON.parse((await ok('apply', file, '-o', 'json')).out).changes).toEqual([])
})

it('moves large responses between pods without ICMP, and none over the public side', async () => {
  await expectLargeResponses(hosts, machines)

  expect(parseCounters(runInNetwork(lab, 'nft list table ip leaks'))).toEqual([0, 0])
})

it('accepts VXLAN only from its nodes on the private interface', async () => {
  const [target, peer] = machines
  const drops = () => readCounters(target.name, 'ip quorate_vxlan')
  await sh(
    target.name,
    `sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.public0.rp_filter=0\n${countTunnelFrames}`,
  )

  runInNetwork(lab, sendVxlanPacket(publicGateway, getPublicAddress(target)))
  runInNetwork(lab, sendVxlanPacket(peer.address, getPublicAddress(target)))
  await expect.poll(drops).toEqual([2, 0, 0])

  runInNetwork(lab, sendVxlanPacket(gateway, target.address))
  await expect.poll(drops).toEqual([2, 1, 0])

  for (const node of [target, peer]) {
    await sh(node.name, `${inProbePod} ${sendVxlanPacket('0.0.0.0', target.address)}`)
  }
  await expect.poll(drops).toEqual([3, 1, 0])
  expect(await readCounters(peer.name, 'ip quorate_vxlan')).toEqual([0, 0, 1])
  expect(await readCounters(target.name, 'netdev frames')).toEqual([0])

  await sh(peer.name, sendVxlanPacket(peer.address, target.address))
  await expect.poll(() => readCounters(target.name, 'netdev frames')).toEqual([1])
  await sh(target.name, 'nft delete table netdev frames')
})

it('restores a deleted device, filter or neighbour', async () => {
  const readTunnel = ({ name: host }) =>
    sh(
      host,
      'nft -s list table ip quorate_vxlan; ip route show proto 114; ip neighbour show nud permanent | sort',
    )
  const before = await Promise.all(machines.map(readTunnel))

  await sh('m-1', 'ip link delete quorate-vxlan')
  await sh('m-2', 'nft delete table ip quorate_vxlan')
  await sh('m-3', 'ip neighbour flush nud permanent')

  await expect.poll(() => Promise.all(machines.map(readTunnel)), { interval: 1000 }).toEqual(before)
})

it('has its tunnels again after a reboot', async () => {
  await hosts.withRestarts(ok('machine', 'reboot', 'm-3', file), (machine) =>
    plugPublicInterface(lab, machine),
  )

  await expectLargeResponses(hosts, machines)
})

it('passes a quick drill', () => passQuickDrill(hosts, file, name))

it('leaves the hosts as they were', async () => {
  await ok('leave', file, '--yes', name)

  expect(await hosts.readStates()).toEqual(statesBefore)
})
