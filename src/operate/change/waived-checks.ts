// Decides which checks the gate before a machine does not wait for, because they already fail and
// changing that machine may be the repair. The checks of etcd are never waived, nor are those of
// the API servers while one of them serves.

import type { CheckResult } from '../../model/check.js'
import { type Cluster, controlPlanes, type MachineSpec } from '../../model/cluster.js'
import { oneByOne } from '../../plan/phases.js'
import { decidesByMajority } from '../../virtual-ip/managers.js'
import { isWorkerOnly, listFailedChecks } from './baseline.js'

/** The checks whose results `findWaivedChecks` needs. */
export const waivableChecks = ['control-plane/ready', ...oneByOne.endpointGate, ...oneByOne.podGate]

/** Nodes and pods use the endpoint, so these fail soon after it, even if they still pass. */
const endpointDependents = [...oneByOne.podGate, 'nodes/services']

/** Returns the waived checks by machine. Machines that can repair nothing have no entry. */
export const findWaivedChecks = (
  cluster: Cluster,
  checks: readonly CheckResult[],
  virtualIpHolders: readonly string[],
): Map<string, string[]> => {
  const failures = listFailedChecks({ checks })
  const failedIds = failures.map(({ id }) => id)
  const failedEndpointIds = oneByOne.endpointGate.filter((id) => failedIds.includes(id))
  const failedPodIds = oneByOne.podGate.some((id) => failedIds.includes(id))
    ? endpointDependents
    : []

  // An unknown result is no evidence that a machine is out of service.
  const listBrokenMachines = (...ids: string[]): string[] =>
    failures
      .filter(({ id, verdict }) => verdict === 'False' && ids.includes(id))
      .flatMap(({ machines = [] }) => machines)

  const isEndpointDown = failures.some(
    ({ id, verdict }) => id === 'endpoint/answers' && verdict === 'False',
  )
  const brokenServers = listBrokenMachines('control-plane/ready')
  const areAllServersDown = controlPlanes(cluster).every(({ name }) => brokenServers.includes(name))
  const brokenBalancers = new Set(listBrokenMachines('balancer/running', 'virtual-ip/standby'))

  /** The cause can be in a load balancer, in an API server's settings, or in those of etcd. */
  const waiveWithoutEndpoint = (machine: MachineSpec): string[] => {
    if (isWorkerOnly(machine)) return waiveForBalancer(machine)

    const waived = [...failedEndpointIds, ...endpointDependents]
    const mayRepairServers = areAllServersDown && machine.roles.includes('etcd')
    return mayRepairServers ? [...waived, 'control-plane/ready'] : waived
  }

  const waiveForBalancer = ({ name }: MachineSpec): string[] => {
    if (virtualIpHolders.includes(name)) {
      return virtualIpHolders.length > 1 ? ['virtual-ip/one-holder'] : []
    }

    // A balancer that cannot take over the virtual IP may still be needed for its vote.
    if (decidesByMajority(cluster) && brokenBalancers.size > 1) return []
    return brokenBalancers.has(name) ? [...failedEndpointIds, ...failedPodIds] : []
  }

  const waive = isEndpointDown ? waiveWithoutEndpoint : waiveForBalancer
  const entries = cluster.machines.map((machine) => [machine.name, waive(machine)] as const)
  return new Map(entries.filter(([, ids]) => ids.length > 0))
}
