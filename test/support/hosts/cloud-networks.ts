// Stand-ins for the networks of clouds. Each one changes the network of lab machines that have
// booted, and stays in force when they boot again. The lab's gateway has the address 10.99.0.254.

import { execFileSync } from 'node:child_process'
import { buildNsenterPrefix } from '../../../src/lab/network.js'

export const gateway = '10.99.0.254'
export const publicGateway = '198.51.100.254'
export const getPublicAddress = ({ address }) => address.replace('10.99.0.', '198.51.100.')

/** Runs a script in the network between the machines. */
export const runInNetwork = (lab, script) => {
  const [command, ...args] = buildNsenterPrefix(lab.paths)
  return execFileSync(command, [...args, 'sh', '-ec', script], { encoding: 'utf8' })
}

const loadRules = (lab, rules) => runInNetwork(lab, `nft -f - <<'END'\n${rules}\nEND`)

const runNowAndAtBoot = async (machine, script) => {
  const path = '/usr/lib/cloud-network'
  await machine.write([
    { path, content: `#!/bin/sh -e\n${script}\n`, mode: 0o755 },
    {
      path: '/usr/lib/systemd/system/quorate-lab-init.service.d/cloud.conf',
      content: `[Service]\nExecStartPost=${path}\n`,
    },
  ])
  await machine.sh(path)
}

/**
 * Like a subnet of AWS or OpenStack: it delivers only packets between the addresses that it has
 * given out, and neither VRRP nor ICMP. `otherAddresses` are those of a load balancer, for example.
 */
export const setUpFilteredSubnet = async (lab, machines, otherAddresses = []) => {
  const known = [gateway, ...otherAddresses, ...machines.map(({ address }) => address)].join()

  loadRules(
    lab,
    `table bridge cloud {
  chain sources {
    type filter hook prerouting priority 0
    ip saddr != { ${known} } drop
    arp saddr ip != { 0.0.0.0, ${known} } drop
  }
  chain between {
    type filter hook forward priority 0
    ether type ip6 drop
    ip daddr != { ${known} } drop
    ip protocol { icmp, 112 } drop
  }
}`,
  )
}

/**
 * Gives a machine the interface public0, with the default route. A machine loses it when it stops,
 * so repeat this after each boot.
 */
export const plugPublicInterface = async (lab, spec) => {
  const machine = lab.fleet.machine(spec.name)
  const inode = (await machine.sh('stat -Lc %i /proc/1/ns/net')).stdout.trim()

  runInNetwork(
    lab,
    `pid=$(find /proc/[0-9]*/ns/net -lname 'net:?${inode}?' 2>/dev/null | cut -d / -f 3 |
  while read -r pid; do ! grep -qsx systemd /proc/$pid/comm || echo $pid; done | sort -n | head -n 1)
ip link add public$pid master public up type veth peer public0 netns $pid`,
  )

  await machine.sh(`set -e
ip address add ${getPublicAddress(spec)}/32 dev public0
ip link set public0 up
ip route replace default via ${publicGateway} dev public0 onlink`)
}

/**
 * Like a private network of Hetzner: each machine has a /32 with an MTU of 1450 on host0, behind a
 * router that forwards only between the machines' addresses, and no ICMP.
 */
export const setUpRoutedNetwork = async (lab, machines) => {
  const known = machines.map(({ address }) => address).join()

  runInNetwork(
    lab,
    `sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.br0.send_redirects=0
ip link set br0 mtu 1450
ip link add public up type bridge
ip address add ${publicGateway}/24 dev public`,
  )

  loadRules(
    lab,
    `table bridge cloud {
  chain between {
    type filter hook forward priority 0; policy drop
  }
}
table ip cloud {
  chain router {
    type filter hook forward priority 0; policy drop
    iifname br0 ip saddr { ${known} } ip daddr { ${known} } ip protocol != icmp accept
  }
  chain errors {
    type filter hook output priority 0
    icmp type destination-unreachable icmp code != port-unreachable drop
  }
}`,
  )

  for (const spec of machines) {
    await runNowAndAtBoot(
      lab.fleet.machine(spec.name),
      `ip -batch - <<END
address add ${spec.address}/32 dev host0
route add ${gateway} dev host0
route delete default
address delete ${spec.address}/24 dev host0
route add 10.99.0.0/24 via ${gateway} dev host0
link set host0 mtu 1450
END`,
    )
    await plugPublicInterface(lab, spec)
  }
}
