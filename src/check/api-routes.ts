// Health checks of the routes by which nodes and pods reach the API servers. Each node opens
// several test connections to its API endpoint; the facts called `entries` hold the results.

import { type Cluster, controlPlanes, type MachineSpec, nodes } from '../model/cluster.js'
import type { ApiRouteFacts } from '../observe/live.js'
import { listPodApiAddresses } from '../render/endpoint.js'
import {
  type Check,
  checkUnknown,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
  formatNameList,
} from './check.js'
import { needsClusterFile, needsManagedConfiguration } from './requirements.js'

/**
 * The user operates the balancer, or each node has its own. With a virtual IP, the balancers are
 * checked instead.
 */
const hasExternalOrLocalBalancer = (cluster: Cluster): boolean =>
  cluster.balancer === 'external' || cluster.balancer === 'node-local'

const inspectRoute = (
  cluster: Cluster,
  { name, roles }: MachineSpec,
  route: ApiRouteFacts | undefined,
): Finding => {
  if (!route || !(route.tries > 0)) return findingUnknown(name, route?.error ?? 'was not queried')
  if (!(route.failed >= 0)) return findingUnknown(name, 'no result')
  if (route.failed === 0) return findingOk(name)

  const text = `${route.failed} of ${route.tries} connections failed (${route.error ?? 'no response'})`
  const isBehindBalancer = cluster.balancer === 'external' && roles.includes('control-plane')
  if (isBehindBalancer && route.failed < route.tries && !route.servers.includes(name)) {
    return findingFailed(name, `${text}; it never reached itself, so the balancer does not hairpin`)
  }

  return findingFailed(name, text)
}

const fromNodesCheck = defineCheck({
  id: 'endpoint/from-nodes',
  description: 'every node reaches the API through its proxy or load balancer, at each attempt',
  needs: ['entries'],
  after: ['control-plane/ready', 'hosted/reached'],
  applies: hasExternalOrLocalBalancer,
  requires: [needsManagedConfiguration],
  evaluate: (cluster, _observed, { entries: routes }) => {
    if (!routes) return checkUnknown('the nodes were not queried')

    const findings = nodes(cluster).map((machine) => {
      const route = routes.find(({ node }) => node === machine.name)
      return inspectRoute(cluster, machine, route)
    })

    const evidence = `${formatFindingNames(findings)}, ${routes[0]?.tries} connections each`
    return evaluateFindings(findings, 'node-cannot-reach-api', evidence)
  },
})

const allServersCheck = defineCheck({
  id: 'endpoint/all-servers',
  description: 'the balancer uses exactly the API servers in the file',
  needs: ['entries'],
  after: ['control-plane/ready', 'endpoint/from-nodes'],
  applies: (cluster) => cluster.balancer === 'external',
  requires: [needsClusterFile],
  evaluate: (cluster, _observed, { entries: routes }) => {
    if (!routes) return checkUnknown('the nodes were not queried')

    const workingRoutes = routes.filter((route) => route.tries > route.failed)
    const nodeCount = nodes(cluster).length
    if (workingRoutes.length < nodeCount) {
      const connectedNodes = formatNameList(workingRoutes.map(({ node }) => node))
      return checkUnknown(`${connectedNodes} of ${nodeCount} nodes got a connection`)
    }

    const reachedServers = new Set(workingRoutes.flatMap(({ servers }) => servers))
    const desiredServers = controlPlanes(cluster).map(({ name }) => name)
    const findings = desiredServers.map((name) =>
      reachedServers.has(name) ? findingOk(name) : findingFailed(name, 'got no connection'),
    )

    for (const name of reachedServers) {
      if (desiredServers.includes(name)) continue

      const machine = desiredServers[0] ?? name
      findings.push(findingFailed(name, 'gets connections, but is not in the file', { machine }))
    }

    return evaluateFindings(findings, 'balancer-omits-api-server', formatFindingNames)
  },
})

/** The addresses that should be behind the `kubernetes` Service. */
const listDesiredAddresses = (cluster: Cluster, actualAddresses: string[]): readonly string[] => {
  if (!cluster.observed) return listPodApiAddresses(cluster)

  // With kubeadm, each API server adds the address that it advertises. That can be the endpoint.
  const advertisesEndpoint =
    actualAddresses.length > 0 &&
    actualAddresses.every((address) => address === cluster.endpoint.address)
  return advertisesEndpoint ? actualAddresses : controlPlanes(cluster).map(({ address }) => address)
}

/**
 * Attributes the failure to the control plane with this address, or else to the first control plane
 * or the host cluster.
 */
const reportAddress = (cluster: Cluster, address: string, text: string): Finding => {
  const machines = controlPlanes(cluster)
  const culprit =
    machines.find((machine) => machine.address === address) ?? machines[0] ?? cluster.hosted?.host

  return findingFailed(address, text, { machine: culprit?.name ?? address })
}

const fromPodsCheck = defineCheck({
  id: 'endpoint/from-pods',
  description: 'the Service kubernetes leads only to the API',
  needs: ['api-addresses'],
  evaluate: (cluster, _observed, { apiAddresses }) => {
    if (!apiAddresses) return checkUnknown('the Service was not read')

    const desiredAddresses = listDesiredAddresses(cluster, apiAddresses)
    const findings = desiredAddresses.map((address) =>
      apiAddresses.includes(address)
        ? findingOk(address)
        : reportAddress(cluster, address, 'is not behind the Service'),
    )

    for (const address of apiAddresses) {
      if (desiredAddresses.includes(address)) continue

      const text = `is behind the Service, which should lead to ${formatNameList(desiredAddresses)}`
      findings.push(reportAddress(cluster, address, text))
    }

    return evaluateFindings(findings, 'kubernetes-service-differs', apiAddresses.join(', '))
  },
})

export const apiRouteChecks: readonly Check[] = [fromNodesCheck, allServersCheck, fromPodsCheck]
