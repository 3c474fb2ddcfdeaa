import { expect, it } from 'vitest'
import { getNodePodCidr } from '../../../src/config/pod-cidr.js'
import { networkFiles } from '../../../src/render/routes.js'
import { machinesOnly } from '../../support/lab/lab-state.js'
import { runInSandbox } from '../../support/real/inside.js'

const ipv6 = { podSubnet: 'fd00:10:244::/48', serviceSubnet: 'fd00:10:96::/112' }

/** Runs `script` on the first of `count` nodes. `start` runs the scripts of its network service. */
const runOnNode = async (count, network, script) => {
  const cluster = machinesOnly('tunnels', count, '10.99.0.0/24')
  Object.assign(cluster.network, { encapsulation: 'vxlan', ...network })
  for (const [i, machine] of cluster.machines.entries()) {
    if (network.ipv6) machine.ipv6Address = `fd00::${i + 1}`
  }

  const files = networkFiles(cluster, cluster.machines[0], (node) => getNodePodCidr(cluster, node))
  const prelude = `set -ae; . /etc/quorate/network
touch /etc/quorate/hosts /etc/sysctl.d/90-quorate.conf; mkdir -p /run/systemd; touch /run/systemd/container
start() { sed -n 's/^ExecStart=//p' /etc/systemd/system/quorate-network.service | sh -e; }`

  return runInSandbox('/', Object.fromEntries(files.map(({ path, content }) => [path, content])), [
    'sh',
    '-c',
    `${prelude}\n${script}`,
  ])
}

it('routes both address families through the tunnel, from addresses in the pod subnet', async () => {
  const { exit, output } = await runOnNode(
    2,
    { ipv6, mtu: 1450 },
    'start; ip route get 10.244.12.5; ip route get fd00:10:244:c::5; ip link; ip neighbour',
  )

  expect(exit, output).toBe(0)
  expect(output).toContain('via 10.99.0.12 dev quorate-vxlan src 10.244.11.0')
  expect(output).toMatch(/via fe80::a63:c dev quorate-vxlan .*src fd00:10:244:b:: /)
  expect(output).toMatch(/quorate-vxlan: .* mtu 1400/)
  expect(output.match(/lladdr 02:72:0a:63:00:0c PERMANENT/g)).toHaveLength(2)
})

it('keeps its device when a node is removed, and forgets that node', async () => {
  const { exit, output } = await runOnNode(
    3,
    {},
    `start; before=$(ip link show quorate-vxlan)
sed -i /10.99.0.13/d /etc/quorate/vxlan-nodes; start; [ "$(ip link show quorate-vxlan)" = "$before" ]
bridge fdb show dev quorate-vxlan; nft list set ip quorate_vxlan nodes`,
  )

  expect(exit, output).toBe(0)
  expect(output.match(/10\.99\.0\.\d+/g)).toEqual(['10.99.0.12', '10.99.0.11', '10.99.0.12'])
})

it('follows the address to another interface', async () => {
  const { output } = await runOnNode(
    2,
    {},
    `start; ip address flush dev host0; ip link add bond up type bridge; ip address add $ADDRESS/24 dev bond
start; ip -d link show quorate-vxlan; nft list table ip quorate_vxlan`,
  )

  expect(output).toMatch(/local 10.99.0.11 dev bond .*iifname != "bond"/s)
})

it('works on a single node, and says so if the MTU is too large', async () => {
  const { exit, output } = await runOnNode(1, { mtu: 9000 }, 'start; ip link show quorate-vxlan')

  expect(exit, output).toBe(0)
  expect(output).toMatch(/mtu 1450.*larger than the MTU of host0/s)
})
