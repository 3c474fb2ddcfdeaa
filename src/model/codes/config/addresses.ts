import type { CodeEntries } from '../../problem.js'

/** Q11: names, addresses and subnets. */
export const addressCodes = {
  'Q1101 invalid-name': {
    title: 'Invalid name',
    message: '{field} is "{found}": {why}',
    remedy: 'write {suggestion}',
    explain: `Names become host names, Kubernetes nodes, etcd members and DNS labels, so they follow
RFC 1123: at most 63 lower case letters, digits and hyphens, with a letter or digit at both ends.
The name of a machine can have several such parts, separated by dots, and at most 63 characters in
all.`,
    exit: 2,
  },
  'Q1102 duplicate-machine-name': {
    title: 'Duplicate machine name',
    message: 'the name {name} is already used by {other}',
    remedy: 'choose another name for this machine',
    explain: `The name identifies the Kubernetes node and the etcd member. Two kubelets with the
same name overwrite each other's Node object.`,
    exit: 2,
  },
  'Q1103 duplicate-machine-address': {
    title: 'Duplicate machine address',
    message: '{name} and {other} have the same address {address}',
    remedy: 'give {name} its own address',
    explain: `SSH, etcd and the load balancers reach every machine at its own address.`,
    exit: 2,
  },
  'Q1104 invalid-address': {
    title: 'Invalid IPv4 address',
    message: '{field} is "{found}", which is not an IPv4 address{why}',
    remedy: 'write four numbers from 0 to 255 without leading zeros, for example 10.99.0.21',
    explain: `etcd and the load balancers use addresses, so that they do not depend on DNS. Only the
address of a machine can be a host name; the name of the API belongs in spec.endpoint.name. Leading
zeros are rejected because some tools read 010 as octal.`,
    exit: 2,
  },
  'Q1105 machine-outside-subnet': {
    title: 'Machine outside the machine subnet',
    message: '{name} has the address {address}, which is outside {subnet}{derived}',
    remedy:
      'correct the address, or set spec.network.machineSubnet to the subnet of all machines. With routers between them, set spec.network.zoneSubnets',
    explain: `Without spec.network.zoneSubnets, all machines share one subnet: the virtual IP moves
by ARP, and nodes route pod traffic to each other directly. If the file does not set
spec.network.machineSubnet, quorate uses the /24 that contains most machines.`,
    exit: 2,
  },
  'Q1106 unusable-address': {
    title: 'Address cannot belong to a machine',
    message: '{field} is {address}, {why}',
    remedy: 'choose another address in {subnet}',
    explain: `The first address of a subnet is the network address and the last is the broadcast
address. 0.0.0.0/8, 127.0.0.0/8 and everything from 224.0.0.0 on cannot be assigned to a machine.`,
    exit: 2,
  },
  'Q1107 invalid-subnet': {
    title: 'Invalid subnet',
    message: '{field} is "{found}", which is not an IPv4 subnet',
    remedy: 'write an address, a slash and a prefix length, for example 10.244.0.0/16',
    explain: `Subnets use CIDR notation: the first address, a slash and the prefix length. IPv6
subnets belong in spec.network.ipv6.`,
    exit: 2,
  },
  'Q1108 subnet-has-host-bits': {
    title: 'Subnet has host bits set',
    message: '{field} is {found}, but this /{length} starts at {meant}',
    remedy: 'write {meant}/{length}',
    explain: `Bits after the prefix are set. Some tools ignore them and others reject the subnet, so
components could disagree about the range.`,
    exit: 2,
  },
  'Q1109 subnets-overlap': {
    title: 'Subnets overlap',
    message: '{field} {subnet} overlaps {otherField} {otherSubnet}',
    remedy:
      'change one of them; 10.0.0.0/8, 172.16.0.0/12 and 192.168.0.0/16 are private address ranges',
    explain: `Machines, pods and Services need separate subnets. A node cannot route an address that
belongs to two of them.`,
    exit: 2,
  },
  'Q1110 pod-subnet-too-small': {
    title: 'Pod subnet too small',
    message: 'the pod subnet {subnet} has no /{size} left for {name}: {why}',
    remedy: 'make spec.network.podSubnet at least a /{length}, or {instead}',
    explain: `Every node gets a /24 of the pod subnet. With the routed plugin, its position follows
from the machine's address: 10.99.0.21 in 10.99.0.0/24 gets 10.244.21.0/24 in 10.244.0.0/16. A /24
machine subnet therefore needs a /16 pod subnet.

With your own plugin, the controller manager gives each node the next free part, unless
allocate-node-cidrs is false.`,
    exit: 2,
  },
  'Q1111 service-subnet-size': {
    title: 'Unsupported size of the Service subnet',
    message: 'the Service subnet {subnet} is too {what}: quorate supports /12 to /28',
    remedy: 'write a subnet of a supported size, for example 10.96.0.0/16',
    explain: `The API server rejects ranges with more than 2^20 Service addresses. Ranges with fewer
than 16 have no room for cluster DNS, which uses the tenth address.`,
    exit: 2,
  },
  'Q1113 lab-gateway-taken': {
    title: 'Address reserved for the lab gateway',
    message: '{what} {address}, which the lab uses as its gateway',
    remedy: 'choose another address in {subnet}, or set spec.ssh to use existing hosts',
    explain: `quorate up creates machines on this computer in an isolated network. The last usable
address of the machine subnet is its gateway. This rule applies only when the file does not set
spec.ssh.`,
    exit: 2,
  },
  'Q1112 invalid-dns-domain': {
    title: 'Invalid DNS domain',
    message: 'spec.network.dnsDomain is "{found}": {why}',
    remedy:
      'write labels of lower case letters, digits and hyphens, separated by dots, for example cluster.local',
    explain: `Service names end in this domain, so it follows RFC 1123: no dot at the end, no upper
case, no underscore.`,
    exit: 2,
  },
} satisfies CodeEntries
