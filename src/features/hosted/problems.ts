import { defineCheckProblem } from '../../model/codes/check.js'
import type { CodeEntries } from '../../model/problem.js'

/** Problems with a control plane that runs as pods in another cluster, and with its node ports. */
export const hostedCodes = {
  'Q1651 host-cluster-file-invalid': {
    title: 'Invalid host cluster',
    message: 'cannot use the host cluster file {file}: {reason}',
    remedy: 'quorate config validate {file}',
    explain: `The control plane runs as pods in the host cluster, which
spec.controlPlane.hosted.cluster names. The path is relative to this file. The host cluster file
must be valid, because its machines, subnets and ports decide how clients reach this cluster.`,
    exit: 2,
  },
  'Q1652 host-cluster-is-hosted': {
    title: 'Host cluster is itself hosted',
    message: 'the host cluster in {file} has a hosted control plane itself',
    remedy: 'choose a host cluster whose control plane runs on its own machines',
    explain: `A host cluster must run its control plane on its own machines. Otherwise one failure
would stop all clusters of the chain, and none could restart without the one below.`,
    exit: 2,
  },
  'Q1653 role-unused-when-hosted': {
    title: 'Role not available with a hosted control plane',
    message: '{name} has the role {role}, but the control plane of this cluster is hosted',
    remedy: 'remove the role {role} from {name}, or remove spec.controlPlane',
    explain: `With a hosted control plane, the machines in this file are etcd members and workers.
Every node reaches the API through its own proxy, so there are no balancers.`,
    exit: 2,
  },
  'Q1654 balancer-unsupported-when-hosted': {
    title: 'Balancer not available with a hosted control plane',
    message: 'the balancer is {found}, but a hosted control plane requires node-local',
    remedy: 'set spec.balancer to node-local, or remove it',
    explain: `The API servers listen on several nodes of the host cluster. The proxy on each node
checks /readyz on all of them and uses those that are ready.`,
    exit: 2,
  },
  'Q1667 endpoint-fixed-when-hosted': {
    title: 'Endpoint of a hosted control plane',
    message: 'spec.endpoint.also has no effect with a hosted control plane',
    remedy: 'remove the field',
    explain: `The endpoint of a hosted control plane is a local address on every node, so there can
be only one.`,
    exit: 2,
  },
  'Q1655 node-port-out-of-range': {
    title: 'Node port out of range',
    message: 'port {port} is outside the node port range of {host}, {range}',
    remedy:
      'choose a port in {range}, or change spec.network.nodePortRange in the file of {host} and apply that file first',
    explain: `A NodePort Service can use only ports in the range that the API servers of its cluster
allow (--service-node-port-range, default 30000-32767).

To use a port such as 8188, change the range in the host cluster file and apply it first:

  spec:
    network:
      nodePortRange: 8000-10249

Kubernetes can assign every port in the range to a Service. Leave out ports that processes on the
nodes use: the kubelet listens on 10250 and kube-proxy on 10256.`,
    exit: 2,
  },
  'Q1656 service-address-outside-pool': {
    title: "Address outside the host cluster's address pool",
    message: 'the LoadBalancer Service needs an address from the pool of {host}: {why}',
    remedy: 'set spec.controlPlane.hosted.service.address to a free address in that pool',
    explain: `The API server certificates and the proxies on the nodes contain this address, so it
must be known in advance. quorate requests exactly this address from MetalLB in the host cluster.`,
    exit: 2,
  },
  'Q1657 invalid-port-range': {
    title: 'Invalid port range',
    message: 'spec.network.nodePortRange is "{found}", which is not a port range',
    remedy: 'write FIRST-LAST, for example 30000-32767',
    explain: `Services of type NodePort use a port in this range on every node. Both ends are
included. Ports go from 1 to 65535.`,
    exit: 2,
  },
  'Q1658 node-port-range-holds-used-ports': {
    title: 'Node port range contains ports in use',
    message: 'the range {range} contains ports that processes on the nodes use: {ports}',
    remedy: 'choose a range without them, for example 10257-32767',
    explain: `Kubernetes can assign any port in the range to a Service. If it assigns a port that a
process on the node uses, connections to that process go to the Service instead: nodes become
NotReady, and kubectl logs and exec fail.`,
    exit: 2,
  },
  'Q1659 machine-name-used-by-host-cluster': {
    title: 'Machine name already used in the host cluster',
    message: 'the host cluster {host} already has a machine called {name}',
    remedy: 'rename the machine',
    explain: `Both clusters share one network, and reports refer to machines by name. Names must be
unique across both.`,
    exit: 2,
  },
  'Q1660 hosted-endpoint-taken': {
    title: 'Endpoint already in use',
    message: 'the endpoint {address} belongs to {whose}',
    remedy: 'choose an unused address in {subnet}',
    explain: `With a hosted control plane, every node has the endpoint on its loopback interface,
where its own proxy listens. If a machine had the same address, these nodes could not reach it.`,
    exit: 2,
  },
  'Q1661 service-subnet-overlaps-host-cluster': {
    title: 'Service subnet overlaps the host cluster',
    message: 'the Service subnet {subnet} overlaps {otherSubnet} of the host cluster {host}',
    remedy: 'set spec.network.serviceSubnet to another subnet, for example 10.97.0.0/16',
    explain: `The API servers of this cluster run as pods in the host cluster. Traffic from them to
this subnet would reach Services of the host cluster instead.`,
    exit: 2,
  },
  'Q1662 host-cluster-not-highly-available': {
    title: 'Host cluster is not highly available',
    message: 'the control plane depends on {host}: {what}',
    remedy: 'give {host} three control planes, and more nodes than replicas',
    explain: `A hosted control plane is only as available as its host cluster. If the host's own
control plane fails, running API servers continue, but failed pods are not replaced and Services
keep sending traffic to dead pods. With one zone, or as many nodes as replicas, a lost node leaves
the control plane with one replica less until it is back.`,
    exit: 2,
  },
  'Q1663 host-cluster-unsuitable': {
    title: 'Clusters are not on one network',
    message: '{host} cannot host this cluster: {why}',
    remedy:
      'give the machines of both clusters addresses in one subnet, and use spec.ssh in both files or in neither',
    explain: `Either quorate up creates the machines of both clusters on this computer, in the same
subnet, or both clusters run on existing hosts reached over SSH.`,
    exit: 2,
  },
  'Q1664 field-of-other-service-type': {
    title: 'Field does not match the Service type',
    message: 'spec.controlPlane.hosted.service sets {field}, but its type is {kind}',
    remedy: 'set {wanted} instead, or change the type',
    explain: `A NodePort Service has a port, which is the same on every node of the host cluster. A
LoadBalancer Service has an address from the host cluster's pool and uses the port of the
endpoint.`,
    exit: 2,
  },
  'Q1665 hosted-service-taken': {
    title: 'Service address already used by another hosted cluster',
    message: 'the API servers of {other} already use {used} of {host}',
    remedy: 'choose another port or address in spec.controlPlane.hosted.service',
    explain: `Each hosted cluster needs its own node port or its own address from the pool of the
host cluster.`,
    exit: 2,
  },
  'Q1666 backup-not-possible': {
    title: 'Scheduled backups not possible for this cluster',
    message: 'spec.backup has no effect for this cluster, because {reason}',
    remedy: 'remove spec.backup, and run quorate backup create regularly on another computer',
    explain: `Scheduled backups are created by the control planes, from their own etcd. quorate does
not install this on the nodes of a host cluster, nor for an etcd that you operate yourself.

quorate backup create works for a hosted control plane. Back up your own etcd with its own tools.`,
    exit: 2,
  },
  'Q4526 hosted-files-with-version': {
    title: 'New files together with a new version',
    message:
      'a hosted control plane cannot get {names} and another Kubernetes version in one change',
    remedy: 'apply the file with version {version} first, then change the version',
    explain:
      'The pods get their new version and flags first, so they would not find the files. Nothing was changed.',
    exit: 2,
  },
  'Q4159 hosted-pods-not-replaced': {
    title: 'Hosted control plane not upgraded',
    message:
      'no further pod of {component} in {host} became ready with {version} within {seconds} s: {reason}',
    remedy: 'quorate check {host}, and repair what it reports. Then run the same command again',
    explain: `An upgrade replaces the pods of a hosted control plane one at a time. The next one is
stopped only when the previous one is ready, so the other pods continue to serve.

Common causes: the host cluster has fewer Ready nodes than replicas, so a pod stays Pending; the API
server does not reach etcd; or the new version rejects one of your flags in controlPlane.extraArgs.
The log of a pod shows the last two:

  quorate kubectl --file HOST.yaml -- -n quorate-NAME logs deploy/kube-apiserver

To roll back to the previous version, run quorate upgrade --back.`,
    exit: 1,
  },
  'Q4040 host-cluster-unreachable': {
    title: 'Host cluster unreachable',
    message: 'no API server of the host cluster {host} responded to /readyz within {seconds} s',
    remedy: 'start the host cluster first: quorate status {host}',
    explain: `The control plane of this cluster runs as pods in the host cluster, so quorate cannot
change it while the host's API is down. API servers that already run continue. Nothing was
changed.`,
    exit: 1,
  },
  'Q4041 host-cluster-keys-missing': {
    title: 'No credentials for the host cluster',
    message: 'this computer has no credentials for the host cluster {host}',
    remedy:
      'run quorate up {file}, or run this command on the computer that created the host cluster',
    explain: `quorate creates the control plane through the API of the host cluster and needs its
credentials. They are in the state directory on the computer that created it. Nothing was changed.`,
    exit: 1,
  },
  'Q4042 hosted-service-refused': {
    title: 'Host cluster rejected the Service',
    message: 'the host cluster {host} rejected the Service of the API servers: {message}',
    remedy:
      'choose another port or address in spec.controlPlane.hosted.service; kubectl get services -A in the host cluster shows those in use',
    explain: `Only one Service can use a node port, and the port must be in the range that the host
cluster's API servers allow. If you changed spec.network.nodePortRange in the host cluster file,
apply that file first.`,
    exit: 1,
  },
  'Q4043 hosted-namespace-terminating': {
    title: 'Previous control plane is still terminating',
    message: 'the namespace {namespace} in {host} is still terminating after {seconds} s',
    remedy:
      'see what remains in the host cluster: kubectl get all,pdb,secrets -n {namespace}; then run the command again',
    explain: `You took down a cluster with this name, and its pods in the host cluster have not
stopped yet. Usually they run on a node that does not respond. Kubernetes accepts no new objects in
a terminating namespace.`,
    exit: 1,
  },
  'Q4044 hosted-objects-left': {
    title: 'Objects left in the host cluster',
    message: 'could not remove all objects of {guest} from its host cluster {host}: {reason}',
    remedy: 'if {host} is still in use, run there: kubectl delete namespace {namespace}',
    explain: `A hosted control plane has a namespace in the host cluster, and the host's nodes have
routes to its pods. If the host cluster or one of its nodes does not respond, they remain. They use
memory and a node port. If you create a cluster with the same name again, it uses them.`,
    exit: 1,
  },
  'Q3509 host-cluster-lab-missing': {
    title: 'Lab of the host cluster not running',
    message:
      'the machines of {cluster} join the lab of its host cluster {host}, which is not running',
    remedy: 'quorate up {file}',
    explain: `The machines of a cluster with a hosted control plane use the network of the host
cluster's lab. Start the host cluster first. Nothing was changed.`,
    exit: 1,
  },
  'Q3510 lab-has-hosted-clusters': {
    title: 'Lab has hosted clusters',
    message: '{cluster} hosts the control plane of {guests}, whose machines use its lab',
    remedy: 'run quorate down {first} first, then this command again',
    explain: `The API servers of a hosted cluster run in this cluster, and its machines use the
network of this lab. Take the hosted clusters down first. Nothing was changed.`,
    exit: 1,
  },
  'Q4226 hosts-have-hosted-clusters': {
    title: 'Cluster hosts other control planes',
    message: 'control planes of other clusters run in {cluster}: {guests}',
    remedy: 'remove these clusters first: quorate leave NAME',
    explain: `The API servers of these clusters are pods of this one. Without it, nobody could
operate them any more. Nothing was changed.`,
    exit: 1,
  },
  'Q5211 hosted-replicas-missing': defineCheckProblem(
    'Hosted control plane is missing replicas',
    'quorate kubectl --file HOST.yaml -- get pods -A -o wide -l app.kubernetes.io/managed-by=quorate',
    `The API servers, controller managers and schedulers of this cluster run as pods in its host
cluster, each replica on a different node. With a replica missing, the cluster survives one failure
less.

Typical causes: a node of the host cluster is down or full, so the pod stays Pending; or the host's
nodes cannot reach etcd of this cluster, so the API server restarts again and again.

To investigate, run in the host cluster:
  kubectl -n quorate-NAME describe pods
  kubectl -n quorate-NAME logs deploy/kube-apiserver`,
  ),
  'Q5212 hosted-api-server-unreachable': defineCheckProblem(
    'Hosted API server unreachable',
    'quorate check HOST.yaml',
    `The pod of the API server is Ready in the host cluster, but it does not respond at its node
port or load balancer address. Check kube-proxy on that node, firewalls that block the node port,
and other machines with the same address.`,
  ),
  'Q5213 hosted-disruption-budget-missing': defineCheckProblem(
    'No PodDisruptionBudget for the hosted control plane',
    '{apply}',
    `The PodDisruptionBudget lets the host cluster evict only one pod of each component at a time.
Without it, draining two nodes can stop two API servers. quorate apply and up create it again.`,
  ),
  'Q5214 hosted-address-not-assigned': defineCheckProblem(
    'No address for the hosted control plane',
    'quorate kubectl --file HOST.yaml -- get services -A',
    `The Service of the API servers requests a fixed address from MetalLB in the host cluster.
MetalLB does not assign it if another Service uses it, or if MetalLB is not running. To find out,
run quorate check for the host cluster.`,
  ),
} satisfies CodeEntries
