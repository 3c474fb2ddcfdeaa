import type { CodeEntries } from '../../problem.js'

/** Q12: the address at which clients reach the API. */
export const endpointCodes = {
  'Q1201 endpoint-is-machine-address': {
    title: "Endpoint is a machine's own address",
    message: 'the endpoint {address} belongs to {machine}, so the API would fail with that machine',
    remedy: '{what}',
    explain: `Every kubeconfig and certificate contains the endpoint. If it belongs to one machine,
clients lose the API together with that machine, no matter how many API servers run. Use a free
address as the virtual IP.`,
    exit: 2,
  },
  'Q1202 virtual-ip-outside-subnet': {
    title: 'Virtual IP outside the machine subnet',
    message: 'the endpoint {address} is outside {subnet}{derived}',
    remedy: 'choose a free address in {subnet}',
    explain: `The balancers move the virtual IP by ARP, which works only within one subnet.`,
    exit: 2,
  },
  'Q1203 endpoint-inside-cluster-subnet': {
    title: 'Endpoint inside the pod or Service subnet',
    message: 'the endpoint {address} is inside {field} {subnet}',
    remedy: 'choose an address outside the pod and Service subnets',
    explain: `Nodes route these subnets to pods or translate them to Service backends, so no node
could reach the endpoint.`,
    exit: 2,
  },
  'Q1204 virtual-ip-without-balancer': {
    title: 'No balancer for the virtual IP',
    message: 'with balancer node-local, no machine holds the endpoint {address}',
    remedy:
      'set spec.endpoint.address to the address of a control plane ({example}), or set spec.balancer to haproxy-keepalived',
    explain: `With node-local, every node reaches the API through its own local proxy and there is
no virtual IP. Only clients outside the nodes use the endpoint. Set it to the address of a control
plane, or to an address outside this subnet where your own load balancer listens.`,
    exit: 2,
  },
  'Q1205 endpoint-without-api-server': {
    title: 'No API server at the endpoint',
    message: 'no API server listens at {address}:{port}: {why}',
    remedy: 'write {meant}',
    explain: `With node-local, clients outside the nodes use the endpoint. If it is the address of a
machine, that machine must run an API server. API servers listen on port 6443.`,
    exit: 2,
  },
  'Q1206 endpoint-depends-on-one-machine': {
    title: 'External clients depend on one machine',
    message: 'clients outside the nodes reach the API only through {machine}',
    remedy:
      'if that is not enough, put your own load balancer in front of the control planes and set its address here',
    explain: `With node-local, the nodes survive the loss of any control plane. A kubectl on another
computer uses the endpoint in its kubeconfig, which is one machine here. If that machine fails, you
can name another control plane by hand: all their addresses are in the certificates.`,
    exit: 2,
  },
  'Q1207 endpoint-port-taken': {
    title: 'Endpoint port already in use',
    message: 'port {port} is in use on {machine}: {by} listens there on all addresses',
    remedy: 'choose another spec.endpoint.port, for example 6443 or 8443',
    explain: `The load balancer listens on the endpoint port on every balancer machine. A process
that listens on all addresses also uses the port on the virtual IP. The API server does not
conflict: it listens only on the machine's own address.`,
    exit: 2,
  },
  'Q1209 endpoint-entries-conflict': {
    title: 'Conflicting addresses of the API',
    message: '{address} {why}',
    remedy: '{what}',
    explain: `Balancers with the same VRRP router ID agree on which of them has a virtual IP, so
each address needs its own ID. Without the field virtualRouterId, the ID is derived from the address
and the name of the cluster.`,
    exit: 2,
  },
  'Q1208 node-proxy-address-taken': {
    title: 'Address reserved for the node-local proxies',
    message: '{field} {value} contains {address}, which the proxy on every node uses',
    remedy: 'choose other addresses; 192.0.2.0/24 is reserved for documentation (RFC 5737)',
    explain: `With node-local, every node has this address on its loopback interface, and the
kubernetes Service sends pods to it. No node can reach anything else at this address.`,
    exit: 2,
  },
} satisfies CodeEntries
