import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { Cluster } from '../model/cluster.js'
import { getPodApiEndpoint } from './endpoint.js'

/** Setting for API servers that must not add their own address to the Service `kubernetes`. */
export const endpointReconciler = (cluster: Cluster): 'none' | undefined =>
  getPodApiEndpoint(cluster) ? 'none' : undefined

/**
 * The Service `kubernetes` sends pods to the balancer, so that the loss of an API server affects
 * them as little as other clients. API servers must not change it. Each would add its own address,
 * and remove it during a clean shutdown. With a hosted control plane, all API servers have the same
 * address, so pods would have none for up to 10 s, until another server adds it again
 * (k8s.io/kubernetes: pkg/controlplane/reconcilers/lease.go, RemoveEndpoints).
 *
 * Written as Endpoints and as EndpointSlice, like API servers do: some clients read the older
 * object, and conformance tests compare them. The label prevents a controller from creating slices
 * from it.
 */
export const kubernetesServiceObjects = (cluster: Cluster): KubernetesObject[] => {
  const endpoint = getPodApiEndpoint(cluster)
  if (!endpoint) return []

  const { address, port } = endpoint
  const ports = [{ name: 'https', port, protocol: 'TCP' }]
  const metadata = { name: 'kubernetes', namespace: 'default' }

  return [
    {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: {
        ...metadata,
        labels: {
          'kubernetes.io/service-name': 'kubernetes',
          'endpointslice.kubernetes.io/managed-by': 'quorate.dev',
        },
      },
      addressType: 'IPv4',
      endpoints: [{ addresses: [address], conditions: { ready: true } }],
      ports,
    },
    {
      apiVersion: 'v1',
      kind: 'Endpoints',
      metadata: { ...metadata, labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' } },
      subsets: [{ addresses: [{ ip: address }], ports }],
    },
  ]
}
