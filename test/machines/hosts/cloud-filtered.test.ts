// A cluster in a subnet that drops foreign addresses, VRRP and ICMP, on hosts with a firewall.

import { beforeAll, expect, it } from 'vitest'
import { passQuickDrill } from '../../support/drill/quick-drill.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import { setUpFilteredSubnet } from '../../support/hosts/cloud-networks.js'
import { expectLargeResponses } from '../../support/hosts/pod-traffic.js'
import { machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

const name = 't-cloud-filtered'
const machines = [
  ...[1, 2, 3].map((n) => machine(`m-${n}`, 20 + n, ['control-plane', 'etcd', 'worker'])),
  machine('w-1', 31, ['worker']),
].map((spec, i) => ({ ...spec, ipv6Address: `fd00:10:99::${i + 1}` }))
const controlPlanes = machines.slice(0, 3)

const hosts = openBareHosts(name, machines)
const { ok, sh } = hosts

const writeFile = (members) =>
  hosts.file({
    endpoint: { address: '10.99.0.21' },
    balancer: 'node-local',
    network: {
      encapsulation: 'vxlan',
      ipv6: { podSubnet: 'fd00:10:244::/48', serviceSubnet: 'fd00:10:96::/112' },
    },
    machines: members,
  })
const file = writeFile(controlPlanes)

const firewall = `nft -f - <<END
table ip firewall {
  chain input {
    type filter hook input priority 0; policy drop
    ct state established,related accept
    iif lo accept
    tcp dport { 22, 2379, 6443 } accept
  }
  chain forward {
    type filter hook forward priority 0; policy drop
  }
}
END`

inOrder()

beforeAll(async () => {
  await hosts.boot()
  await setUpFilteredSubnet(hosts.lab, machines)
  for (const host of ['m-2', 'w-1']) await sh(host, firewall)
})

it('comes up, takes another node, and passes its checks', async () => {
  await ok('apply', file)
  await ok('apply', writeFile(machines))
  await ok('check', file)
})

it('moves large responses between pods without ICMP, in both address families', () =>
  expectLargeResponses(hosts, machines, 2))

it('closes the tunnel to a removed node', async () => {
  const readPeers = () =>
    sh('m-1', 'nft list set ip quorate_vxlan nodes; bridge fdb show dev quorate-vxlan')
  expect((await readPeers()).match(/10\.99\.0\.31/g)).toHaveLength(2)

  await ok('machine', 'remove', 'w-1', file)

  expect(await readPeers()).not.toContain('10.99.0.31')
  expect(await sh('w-1', 'ip link show type vxlan')).toBe('')
})

it('passes a quick drill', () => passQuickDrill(hosts, file, name))
