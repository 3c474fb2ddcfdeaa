import type { CodeEntries } from '../problem.js'

/** Q406: hosts that already run other software or serve users. */
export const hostCodes = {
  'Q4060 service-in-use': {
    title: 'Service in use',
    message: '{units} already runs on this machine with a configuration that quorate did not write',
    remedy:
      'give the role balancer to another machine; or, if the service is not needed, run on {machine}: systemctl disable --now {units}',
    explain: `A balancer needs this service with a configuration of its own. quorate does not
replace the configuration of a running service, because its clients would lose their connections.

If you stop the service, quorate replaces its configuration and keeps the old file with the suffix
.before-quorate.`,
    exit: 1,
  },
  'Q4640 virtual-ip-manager-in-use': {
    title: 'Cluster manager in use',
    message: '{manager} on this machine serves another purpose: {sign}',
    remedy:
      'give the role balancer to another machine, or keep the virtual IP with another value of spec.balancer',
    explain: `A host can belong to only one Corosync and Pacemaker cluster. quorate does not join or
replace an existing one, even if it is stopped, because its resources would be lost. It has changed
nothing on this host.

If that cluster is no longer needed, remove the host from it, and run there: apt-get purge corosync
pacemaker pacemaker-common. Then delete /etc/corosync/authkey.

The configuration from Debian's package, with one node and no resources, does not count as another
purpose.`,
    exit: 1,
  },
  'Q4641 update-needs-majority': {
    title: 'Too few balancers for an update',
    message: '{manager} needs {needed} balancers, and runs on {others} besides {machine}',
    remedy: 'repair the other balancers with {apply}, then run the same command again',
    explain:
      'An update restarts the components that move the virtual IP. If too few balancers remain meanwhile, none of them has the address.',
    exit: 1,
  },
  'Q4061 address-on-no-interface': {
    title: 'Address on no interface',
    message: 'no network interface of this machine has the address {address}',
    remedy:
      'compare with the output of: ip address show; then correct the address of {machine} in the file',
    explain: `A balancer adds the virtual IP to the interface that has the address of the machine.
An address that a router translates, such as a floating IP of a cloud, is on no interface. In that
case, use the cloud's load balancer (balancer: external) or balancer: node-local.`,
    exit: 1,
  },
  'Q4066 host-not-inspected': {
    title: 'Host not inspected',
    message:
      'this new host responds only now, after the others were inspected; nothing was installed on it',
    remedy:
      'run the same command again, which inspects it first. To only inspect it: quorate preflight',
    explain: `quorate inspects new hosts before it installs anything, so that it does not disturb
other processes on them. A host that does not respond then does not prevent changes to the rest of a
running cluster.`,
    exit: 5,
  },
  'Q4068 clock-far-off': {
    title: 'Clocks too far apart',
    message: 'the clock of {machine} is {off} the clock of this computer',
    remedy:
      'compare both with the correct time: date; quorate ssh {machine} -- date. Correct the wrong one, then run the same command again',
    explain: `This computer issues certificates according to its own clock. They are valid from five
minutes before that time. On a machine whose clock is further behind, they would not be valid yet.
On a machine whose clock is more than ten days ahead, they would expire too early, or would have
expired already. The cluster components would then reject each other. Nothing was changed on this
machine.

If the message names all machines, the clock of this computer is wrong. Frequent reasons are a wrong
time zone, and an empty hardware clock battery.`,
    exit: 1,
  },
  'Q4062 host-lock-lost': {
    title: 'Lock on the hosts lost',
    message: 'this command no longer holds the lock on the hosts, so it stopped: {reason}',
    remedy:
      'make sure that no other operator changes the cluster, then run the same command again; it continues where it stopped',
    explain: `A command that changes a cluster renews a lock on its hosts. If it cannot renew the
lock for 90 seconds, for example because this computer was suspended or lost its network, another
operator can take the lock.

A script that was already running on a host was completed. After that, nothing was changed.`,
    exit: 1,
  },
  'Q4069 host-lock-failed': {
    title: 'Hosts cannot be locked',
    message:
      'no host took the lock that keeps a second operator out, so nothing was changed: {reason}',
    remedy:
      'if the reason is a full disk, free space in /run on the hosts. Then run the same command again',
    explain: `A command that changes a cluster writes a small file to /run/quorate on its hosts, so
that two operators do not change the cluster at the same time. The hosts responded, but none of them
wrote the file. Common reasons are that /run is full, or that the hosts are too busy to respond in
time.`,
    exit: 1,
  },
  'Q4225 hosts-not-left': {
    title: 'Cluster not removed from all hosts',
    message: 'parts of the cluster {cluster} remain on {hosts}',
    remedy:
      'run the same command again when these hosts respond. If some will never start again, add: --gone {gone}',
    explain: `The other hosts were restored. This computer keeps the keys of the cluster until all
hosts are done, so that it can prove to the remaining hosts that they belong to this cluster. With
--gone, it also deletes the keys. Before that, no cluster with the same name can be created.`,
    exit: 1,
  },
  'Q4063 field-cannot-change': {
    title: 'Field cannot change',
    message: '{field} of a running cluster cannot change from {was} to {now}: {reason}',
    remedy:
      'set {field} to {was} again. To use {now}, create another cluster and move the workload there',
    explain: `Pods and Services keep their addresses and names, and Kubernetes does not change the
pod subnet of a node. Parts of the cluster could no longer reach each other. Nothing was changed.

spec.network.plugin and spec.network.encapsulation can change if quorate built the cluster, all
nodes respond, and it has none of your pods or volumes.

You can create a lab cluster again with the new value: quorate down, then quorate up.`,
    exit: 1,
  },
  'Q4064 etcd-cannot-move': {
    title: 'etcd cannot move',
    message:
      'the data of this cluster is in {was}; the file names {now}, which does not have this data',
    remedy:
      'restore the previous etcd settings in the file. For the possible moves, see: quorate explain etcd-cannot-move',
    explain: `The API servers would start with an empty store and delete what runs in the cluster.
Nothing was changed.

quorate moves etcd between control planes and separate machines without an outage if the new members
are on machines that have none yet. A separate machine with a member cannot become a control plane:
add other control planes instead.

quorate does not move data to or from an external etcd cluster. To use one, create another cluster
and move the workload there.

You can change the endpoints of an external etcd cluster if at least one of them stays. Remove that
one with the next change.`,
    exit: 1,
  },
  'Q4086 role-cannot-be-taken': {
    title: 'Machine cannot lose this role',
    message: 'a machine of a running cluster cannot lose the role {role}',
    remedy:
      'remove the machine from the cluster and add it again: quorate machine remove {machine}, then quorate machine add {machine}={address} --roles {roles}',
    explain: `The binaries, data and keys of a role are removed only together with the whole
machine. Nothing was changed.

You can also edit the file: remove the machine and apply the file, then add it with its new roles
and apply the file again.`,
    exit: 1,
  },
  'Q4065 endpoint-in-use': {
    title: 'Endpoint in use',
    message: 'clients and nodes use the endpoint {was}; with {now} they would lose the connection',
    remedy: '{next}',
    explain: `The address of the API is in the kubeconfig of every user, and workers and pods use
it, too. Nothing was changed.

To move to a new address, both must lead to the API for a while. Apply the file after each step:
  1. endpoint: { address: PREVIOUS, also: [NEW] }    certificates and load balancers learn the new address
  2. endpoint: { address: NEW, also: [PREVIOUS] }    nodes, pods and new kubeconfigs use it
  3. endpoint: { address: NEW }                      when no client uses the previous address any more`,
    exit: 1,
  },
  'Q4067 router-id-in-use': {
    title: 'VRRP router ID in use',
    message:
      'the balancers of {address} use the VRRP router ID {was}; with {now}, several of them would take the address',
    remedy: 'set {field} to {was}',
    explain: `Balancers with the same router ID agree on which of them has a virtual IP. They change
one at a time, so for a while, some would have another ID than the rest. An address keeps its ID as
long as it is in use. Nothing was changed.

The field spec.virtualRouterId belongs to spec.endpoint.address. An address in spec.endpoint.also
can have its own:
  also: [{ address: 10.0.0.9, virtualRouterId: 74 }]`,
    exit: 1,
  },
} satisfies CodeEntries
