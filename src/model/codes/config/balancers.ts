import type { CodeEntries } from '../../problem.js'

/** Q14: balancers in front of the API servers; Q15: zones. */
export const balancerCodes = {
  'Q1401 no-balancer': {
    title: 'No balancer',
    message: 'the balancer {kind} needs machines with the role balancer, and there are none',
    remedy:
      'add balancer to the roles of the control planes, or add two machines with the role balancer',
    explain: `The load balancer, and keepalived or Pacemaker, run on machines with the role
balancer. The smallest cluster without a single point of failure has three machines with all roles.
Separate balancers keep client traffic away from the control planes.`,
    exit: 2,
  },
  'Q1402 single-balancer': {
    title: 'Only one balancer',
    message: '{machine} is the only balancer: if it fails, clients cannot reach the API',
    remedy: 'add the role balancer to a second machine',
    explain: `keepalived can move the virtual IP only if another balancer exists. With one balancer,
the API has a single point of failure.`,
    exit: 2,
  },
  'Q1403 unused-balancer-role': {
    title: 'Role balancer has no effect',
    message: '{name} has the role balancer, but the balancer {kind} does not use it',
    remedy: 'remove the role, or set spec.balancer to haproxy-keepalived',
    explain: `With node-local, every node runs its own proxy. With external, your own load balancer
does the work.`,
    exit: 2,
  },
  'Q1404 too-many-balancers': {
    title: 'Too many balancers',
    message: '{count} balancers share one virtual IP; at most {most} are supported',
    remedy: 'remove the role balancer from some machines; three are enough',
    explain: `With keepalived, each balancer has its own VRRP priority, in steps of 20, so that only
one standby takes over the virtual IP. Equal priorities could give two machines the same address.
With Pacemaker, every member exchanges messages with all others, and each additional one makes a
failover slower.`,
    exit: 2,
  },
  'Q1671 too-few-balancers': {
    title: 'Too few balancers for a majority',
    message:
      'the balancer {kind} needs {fewest} or more machines with the role balancer, and the file has {count}: with fewer, no majority is left when one fails',
    remedy:
      'add the role balancer to {missing} more, such as control planes, or set spec.balancer to haproxy-keepalived',
    explain: `Pacemaker gives the virtual IP only to a balancer that sees more than half of all
balancers. The majority of two is two, so the failure of either would take the address away from
both. Three balancers survive the loss of one.`,
    exit: 2,
  },
  'Q1672 even-balancers': {
    title: 'Even number of balancers',
    message:
      '{count} balancers survive the loss of {survives}, the same as {odd}: the majority of {count} is {needed}',
    remedy: 'remove the role balancer from one machine, or add it to one more',
    explain: `With Pacemaker, the virtual IP needs more than half of the balancers. If the network
splits an even number into two halves, neither has the address.`,
    exit: 2,
  },
  'Q1673 balancer-majority-in-one-zone': {
    title: 'Virtual IP depends on one zone',
    message:
      'zone {zone} has {count} of {all} balancers: its failure leaves {left}, and the majority is {quorum}',
    remedy: '{how}',
    explain: `With Pacemaker, the virtual IP needs more than half of the balancers. With two zones,
one of them always has at least half. Use three zones with at least one balancer each.`,
    exit: 2,
  },
  'Q1674 balancer-node-id-unusable': {
    title: 'Address of a balancer gives no usable node ID',
    message: 'the address {address} gives {name} the node ID {id}, {why}',
    remedy: 'give {name} an address that ends in two other numbers',
    explain: `Corosync identifies each balancer by a number from 1 to 65535. quorate takes it from
the last two numbers of the address, so that it stays the same when other balancers join or leave.`,
    exit: 2,
  },
  'Q1501 role-in-one-zone': {
    title: 'All in one zone',
    message: '{count} {what} are in zone {zone}: if the zone fails, you lose the {loses}',
    remedy: 'move one of them to another zone: {zones}',
    explain: `A zone is a failure domain: machines that fail together, such as a rack, a room or a
virtualization host.`,
    exit: 2,
  },
  'Q1502 etcd-majority-in-one-zone': {
    title: 'etcd quorum depends on one zone',
    message:
      'zone {zone} has {count} of {all} etcd members: its failure leaves {left}, and the quorum is {quorum}',
    remedy: '{how}',
    explain: `etcd needs a majority of its members. With two zones, one of them always holds the
majority. Use three zones with at least one member each.`,
    exit: 2,
  },
  'Q1503 machines-without-zone': {
    title: 'Some machines have no zone',
    message: '{machines} {have} no zone, but other machines have one',
    remedy: 'set a zone for every machine, or for none',
    explain: `quorate cannot predict what survives the loss of a zone if some zones are unknown.
Kubernetes spreads pods across zones only on nodes that have the zone label.`,
    exit: 2,
  },
  'Q1504 single-zone': {
    title: 'Only one zone',
    message:
      'all {count} machines are in zone {zone}: the cluster does not survive the loss of this zone',
    remedy: 'spread them across three zones, or set no zone',
    explain: `The file says that all machines can fail together. If that is wrong, name the real
failure domains: racks, rooms or virtualization hosts.`,
    exit: 2,
  },
  'Q1505 zones-differ-in-case': {
    title: 'Zones differ only in letter case',
    message: '{first} and {second} count as two zones',
    remedy: 'if they are the same place, write {first}',
    explain: `Kubernetes and quorate compare zones letter by letter. If both names mean one place, its
loss takes more machines than quorate predicts.`,
    exit: 2,
  },
} satisfies CodeEntries
