/**
 * What quorate waits for while a health check does not pass yet. Each text completes
 * "waiting for ...".
 */
const goals: Readonly<Record<string, string>> = {
  'balancer/backends': 'the load balancers to find all API servers',
  'balancer/running': 'the load balancers to start',
  'balancer/same-config': 'the load balancers to have the same configuration',
  'cluster/addons': 'the add-ons to become ready',
  'cluster/extensions': 'the aggregated APIs to become available',
  'cluster/network-policies': 'the nodes to enforce NetworkPolicies',
  'control-plane/ready': 'the API servers to become ready',
  'control-plane/versions': 'the API servers to report their version',
  'dns/budget': 'the PodDisruptionBudget of CoreDNS',
  'dns/nodes': 'the nodes to reach their name server',
  'dns/replicas': 'the CoreDNS replicas to become ready',
  'endpoint/all-servers': 'the endpoint to use all API servers',
  'endpoint/answers': 'the API to respond at the endpoint',
  'endpoint/from-nodes': 'the nodes to reach the API',
  'endpoint/from-pods': 'the Service kubernetes to lead to the API',
  'etcd/equal-hash': 'the etcd members to have the same data',
  'etcd/members': 'all etcd members to join',
  'etcd/one-leader': 'the etcd members to agree on a leader',
  'etcd/voting': 'all etcd members to vote',
  'fast-failover/running': 'fast failover to start',
  'hosted/address': 'the host cluster to assign the address of the API',
  'hosted/reached': 'the API servers to respond in the host cluster',
  'hosted/replicas': 'the control plane pods to become Ready',
  'hosted/versions': 'the API servers to report their version',
  'leases/controller-manager': 'a controller manager to become the leader',
  'leases/scheduler': 'a scheduler to become the leader',
  'load-balancer/reached': 'an address of the pool to respond',
  'load-balancer/running': 'MetalLB to start',
  'machines/components': 'the components of the machines to start',
  'machines/reachable': 'the machines to respond',
  'nodes/cloud': 'the cloud controller manager to initialise the nodes',
  'nodes/pod-subnets': 'the nodes to get their pod subnets',
  'nodes/ready': 'the nodes to become Ready',
  'nodes/services': 'the nodes to reach Services and DNS',
  'nodes/versions': 'the kubelets and kube-proxy to report their version',
  'nodes/zones': 'the nodes to get their zones',
  'virtual-ip/one-holder': 'one load balancer to hold the virtual IP',
  'virtual-ip/other-addresses': 'the load balancers to hold the further addresses of the API',
  'virtual-ip/quorum': 'the load balancers to form a majority',
  'virtual-ip/standby': 'the load balancers to stand by for the virtual IP',
  'workload/names': 'the test pods to resolve names',
  'workload/pods': 'the test pods to reach each other',
  'workload/ready': 'the test pods to become ready',
  'workload/service': 'the test pods to reach a Service',
}

/** The checks that normally fail for a while, as components start. */
export const transientCheckIds: readonly string[] = Object.keys(goals)

export const describeCheckGoal = (id: string): string => goals[id] ?? `the check ${id} to pass`
