import type { CodeEntries } from '../../problem.js'

/**
 * Q16: several clusters on one network; Q17: DNS and load balancing; Q18: the user's own etcd,
 * files; Q19: version and timing.
 */
export const restCodes = {
  'Q1601 shared-endpoint': {
    title: 'Two clusters with the same endpoint',
    message: 'the cluster {other} also uses the endpoint {address}',
    remedy: 'give each cluster its own endpoint',
    explain: `The balancers of both clusters would answer for the address. Clients would reach one
of the clusters at random.`,
    exit: 2,
  },
  'Q1602 shared-router-id': {
    title: 'Two clusters with the same VRRP router ID',
    message: 'the cluster {other} also uses the VRRP router ID {id}',
    remedy: 'set spec.virtualRouterId to another number from 1 to 255, or remove it',
    explain: `The router ID separates groups of balancers on one network. With the same ID,
balancers of different clusters compete for the virtual IP.`,
    exit: 2,
  },
  'Q1603 shared-pod-subnet': {
    title: 'Two clusters with overlapping pod subnets',
    message: 'the pod subnet {subnet} overlaps {otherSubnet} of the cluster {other}',
    remedy: 'give each cluster its own pod subnet, for example 10.245.0.0/16',
    explain: `Pods are routed over the network of the machines, so pod addresses must be unique on
that network.`,
    exit: 2,
  },
  'Q1604 shared-machine': {
    title: 'Machine in two clusters',
    message: '{name} has the address {address}, which {otherName} in the cluster {other} also has',
    remedy: 'use another machine, or correct the address',
    explain: `A machine can belong to only one cluster, because it runs one kubelet and one etcd
member.`,
    exit: 2,
  },
  'Q1605 shared-cluster-name': {
    title: 'Two clusters with the same name',
    message: 'two files use the cluster name {name}',
    remedy: 'rename one of the clusters',
    explain: `quorate stores state and certificates by cluster name. Two clusters with the same name
would overwrite each other's files.`,
    exit: 2,
  },
  'Q1606 shared-etcd-prefix': {
    title: 'Two clusters with the same etcd prefix',
    message: 'the cluster {other} uses the same etcd with the same prefix {prefix}',
    remedy: 'set spec.etcd.external.prefix to a prefix of its own, for example /{name}',
    explain: `Several clusters can share an etcd cluster if each has its own prefix. With the same
prefix they overwrite each other's objects.`,
    exit: 2,
  },
  'Q1607 pool-holds-other-cluster-address': {
    title: 'Address pool overlaps another cluster',
    message: 'the pool {pool} contains {what} {address} of the cluster {other}',
    remedy: 'choose a range that no cluster on this network uses',
    explain: `MetalLB answers ARP requests for every address that it assigns to a Service. It would
take over the traffic of the other cluster.`,
    exit: 2,
  },
  'Q1701 invalid-address-range': {
    title: 'Invalid address range',
    message: '{field} is "{found}", which is not a range of IPv4 addresses',
    remedy:
      'write FIRST-LAST, for example 10.99.0.200-10.99.0.220, or a subnet, for example 10.99.0.192/27',
    explain: `MetalLB assigns these addresses to Services of type LoadBalancer.`,
    exit: 2,
  },
  'Q1702 pool-holds-used-addresses': {
    title: 'Address pool contains addresses in use',
    message: 'the pool {pool} overlaps {what}',
    remedy: 'choose a range that nothing else uses',
    explain: `MetalLB answers ARP requests for every address that it assigns to a Service. If a
machine or the virtual IP has that address, clients lose the machine or the API.`,
    exit: 2,
  },
  'Q1703 pool-outside-subnet': {
    title: 'Address pool outside the machine subnet',
    message:
      'the pool {pool} is not inside {subnet}, so clients there cannot find its addresses by ARP',
    remedy: 'choose a range in {subnet}, or route the pool to the machines yourself',
    explain: `In layer 2 mode, a node answers ARP requests for the address. Only hosts in the same
subnet send them.`,
    exit: 2,
  },
  'Q1704 more-dns-replicas-than-nodes': {
    title: 'More DNS replicas than nodes',
    message:
      'CoreDNS has more replicas ({replicas}) than nodes ({nodes}): some share a node and fail together',
    remedy: 'set at most {nodes}, or add nodes',
    explain: `Replicas on the same node fail together. More replicas than nodes add capacity, but no
availability.`,
    exit: 2,
  },
  'Q1801 invalid-etcd-endpoint': {
    title: 'Invalid etcd endpoint',
    message: '{field} is "{found}": {why}',
    remedy: 'write https://ADDRESS:2379',
    explain: `API servers connect to etcd with mutual TLS only, because etcd holds all Secrets.`,
    exit: 2,
  },
  'Q1802 unreadable-referenced-file': {
    title: 'Cannot read a referenced file',
    message: '{field} refers to {path}: {reason}',
    remedy: 'create the file or correct the path; paths are relative to the cluster file',
    explain: `quorate reads certificates, keys and manifests on this computer. Paths are relative to
the directory of the cluster file.`,
    exit: 2,
  },
  'Q1803 duplicate-etcd-endpoint': {
    title: 'Duplicate etcd endpoint',
    message: '{found} is listed twice',
    remedy: 'list each member once',
    explain: `API servers connect to the members in this list. A duplicate often means that another
member is missing.`,
    exit: 2,
  },
  'Q1804 single-etcd-endpoint': {
    title: 'Only one etcd endpoint',
    message: 'the API servers know only one etcd member, {found}: if it fails, they fail',
    remedy: 'list the client URLs of all members',
    explain: `An API server can switch to another member only if the list contains it.`,
    exit: 2,
  },
  'Q1805 invalid-etcd-prefix': {
    title: 'Invalid etcd prefix',
    message: 'spec.etcd.external.prefix is "{found}": {why}',
    remedy: 'write a path, for example /{name}',
    explain: `All objects of the cluster are stored under this prefix. The Kubernetes default is
/registry.`,
    exit: 2,
  },
  'Q1901 unknown-kubernetes-version': {
    title: 'Unsupported Kubernetes version',
    message: 'this release of quorate does not support Kubernetes {found}; it supports {versions}',
    remedy: 'write {hint}',
    explain: `Write the full version, with its patch number and without a suffix. For another
Kubernetes minor version, use another release of quorate.`,
    exit: 2,
  },
  'Q1903 setting-needs-other-version': {
    title: 'A setting does not fit the Kubernetes version',
    message: '{setting} needs Kubernetes {needed}, and the file has {found}',
    remedy: '{remedy}',
    explain: `kubeadm starts etcd with flags that only some etcd versions support. The hardened
profile needs an API server configuration format that is stable from 1.34.`,
    exit: 2,
  },
  'Q1904 old-kubernetes-version': {
    title: 'Old Kubernetes version',
    message: 'Kubernetes {found} gets no more security fixes',
    remedy:
      'upgrade one minor version at a time, to v1.{current} or later: quorate upgrade --to {next}.PATCH',
    explain: `quorate runs this version so that it can take an old cluster over and upgrade it.
Until then, a crashed control plane component may wait up to five minutes for its next start, as
with kubeadm.`,
    exit: 2,
  },
} satisfies CodeEntries
