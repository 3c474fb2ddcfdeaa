// The words for a kubeconfig that leads to one API server, and not to the endpoint of the cluster.

import { type Cluster, controlPlanes, type MachineSpec } from '../../model/cluster.js'

/** Undefined if the server may be a load balancer or a virtual IP. */
export const describeSingleServer = ({ observed, endpoint }: Cluster): string | undefined => {
  if (!observed?.singleServer) return undefined

  const { machine = 'one API server' } = observed.singleServer
  return `the server of the kubeconfig, ${endpoint.address}, leads only to ${machine}`
}

/** Why the loss of these machines does not show whether clients reach another control plane. */
export const explainUntestedEndpoint = (
  cluster: Cluster,
  victims: readonly MachineSpec[],
): string | undefined => {
  const names = controlPlanes(cluster).map(({ name }) => name)
  const lost = names.filter((name) => victims.some((victim) => victim.name === name))
  const losesServer =
    lost.length === names.length || lost.includes(cluster.observed?.singleServer?.machine ?? '')

  return lost.length === 0 || losesServer ? undefined : describeSingleServer(cluster)
}
