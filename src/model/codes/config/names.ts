import type { CodeEntries } from '../../problem.js'

/** Q170, Q171: DNS names, SSH addresses and the subnets of zones. */
export const nameCodes = {
  'Q1705 invalid-endpoint-name': {
    title: 'Invalid DNS name of the endpoint',
    message: '{field} is "{found}": {why}',
    remedy: '{what}',
    explain: `The name is in kubeconfigs and in the API server certificates. It has lower case
letters, digits, hyphens and dots, and neither https:// nor a port. spec.endpoint.extraNames also
accepts IPv4 addresses, and *. at the beginning of a name.`,
    exit: 2,
  },
  'Q1706 endpoint-needs-address': {
    title: 'Endpoint without an address',
    message: 'spec.endpoint has no address {why}',
    remedy: '{what}',
    explain: `A name alone is enough if it resolves to your own load balancer or to the control
planes: set spec.balancer to external or node-local. quorate never takes a virtual IP from DNS.`,
    exit: 2,
  },
  'Q1707 host-name-not-resolved': {
    title: 'Host name without exactly one address',
    message: 'the address of {name} cannot be taken from {host}: {why}',
    remedy:
      'write its IPv4 address. If {host} is an alias of ssh_config, also write it as ssh.address of this machine',
    explain: `quorate resolves a host name on this computer when the machine joins, and records the
address with the cluster. After that, it does not query DNS for this name again. The name must have
exactly one IPv4 address.`,
    exit: 2,
  },
  'Q1708 machine-outside-zone-subnet': {
    title: 'Machine outside the subnet of its zone',
    message: '{name} is not in the subnet of a zone: {why}',
    remedy: '{what}',
    explain: `With spec.network.zoneSubnets, every machine has a zone, and an address in the subnet
of that zone. Several zones can have the same subnet.`,
    exit: 2,
  },
  'Q1709 part-needs-one-subnet': {
    title: 'Part of the cluster needs one subnet',
    message: '{part} works only within one subnet, but spec.network.zoneSubnets is set',
    remedy: '{what}',
    explain: `A virtual IP, the addresses of MetalLB and the routes of the routed plugin depend on
ARP, which no router forwards. The balancers external and node-local work across subnets, and so do
network plugins that use tunnels.`,
    exit: 2,
  },
} satisfies CodeEntries
