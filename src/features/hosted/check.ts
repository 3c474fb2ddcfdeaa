// A hosted control plane runs as pods in another cluster, the host cluster. These checks compare
// what the host cluster reports with how the API servers respond.

import {
  type Check,
  checkUnknown,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
} from '../../check/check.js'
import { apiServerCount, type Cluster, hostedReplicas, isHosted } from '../../model/cluster.js'
import type { ApiServerFacts, Observed } from '../../model/observed.js'
import { summarizeReadyzFailures } from '../../observe/api-facts.js'
import { apiEndpoints } from '../../render/endpoint.js'
import { type HostedFacts, listComponentPods } from './observe.js'
import { hostedComponents } from './render/names.js'

/** Endpoints with a ready API server, as the host cluster reports them. */
export const listServingEndpoints = (cluster: Cluster, facts: HostedFacts): string[] => {
  const servingNodes = listComponentPods(facts, 'kube-apiserver').flatMap((pod) =>
    pod.ready && pod.node ? [pod.node] : [],
  )
  const endpoints = apiEndpoints(cluster).map((endpoint) => endpoint.name)

  if (cluster.hosted?.service.type === 'LoadBalancer') {
    return servingNodes.length > 0 ? endpoints : []
  }

  return endpoints.filter((name) => servingNodes.includes(name))
}

const replicas = defineCheck({
  id: 'hosted/replicas',
  description: 'all control plane pods are Ready, those of one component on different nodes',
  needs: ['hosted'],
  applies: isHosted,
  evaluate: (cluster, _observed, { hosted: facts }) => {
    const { hosted } = cluster
    if (!facts || !hosted) return checkUnknown('the host cluster was not queried')

    const desired = hostedReplicas(hosted)
    const findings = hostedComponents.map((component): Finding => {
      const pods = listComponentPods(facts, component)
      const ready = pods.filter((pod) => pod.ready)
      const nodeNames = [...new Set(ready.flatMap((pod) => (pod.node ? [pod.node] : [])))].sort()
      const notReadyPod = pods.find((pod) => !pod.ready)

      if (ready.length < desired) {
        const detail = notReadyPod
          ? `; ${notReadyPod.name}: ${notReadyPod.reason || notReadyPod.phase || 'not ready'}`
          : ''
        return findingFailed(component, `${ready.length} of ${desired} Ready${detail}`, {
          machine: notReadyPod?.node ?? hosted.host.name,
        })
      }

      if (nodeNames.length < desired) {
        return findingFailed(component, `on ${formatNameList(nodeNames)} only`, {
          machine: nodeNames[0] ?? hosted.host.name,
        })
      }

      return findingOk(component, formatNameList(nodeNames))
    })

    return evaluateFindings(findings, 'hosted-replicas-missing', (passed) =>
      passed.map(({ name, text }) => `${name} on ${text}`).join('; '),
    )
  },
})

/**
 * One finding for each endpoint that should respond; those that the host cluster does not report
 * count as not checked.
 */
const evaluateEndpoints = (
  cluster: Cluster,
  observed: Observed,
  facts: HostedFacts,
  evaluateServer: (apiServer: ApiServerFacts) => Finding,
): Finding[] => {
  const endpoints = listServingEndpoints(cluster, facts)
  const desired = Math.min(apiServerCount(cluster), apiEndpoints(cluster).length)
  const shortfall =
    endpoints.length < desired
      ? [
          findingUnknown(
            cluster.hosted?.host.name ?? '',
            `reports ${endpoints.length} API servers instead of ${desired}`,
          ),
        ]
      : []

  const findings = endpoints.map((name) => {
    const apiServer = observed.apiServers.find((server) => server.machine === name)
    return apiServer ? evaluateServer(apiServer) : findingUnknown(name)
  })

  return [...findings, ...shortfall]
}

const reachability = defineCheck({
  id: 'hosted/reached',
  description: 'an API server responds to /readyz at every node of the host cluster that has one',
  needs: ['hosted', 'api-servers'],
  after: ['hosted/replicas'],
  applies: isHosted,
  evaluate: (cluster, observed, { hosted: facts }) => {
    if (!facts) return checkUnknown('the host cluster was not queried')

    const findings = evaluateEndpoints(
      cluster,
      observed,
      facts,
      ({ machine, endpoint, ready, failed }) =>
        ready
          ? findingOk(machine)
          : findingFailed(machine, `${endpoint}: ${summarizeReadyzFailures(failed)}`),
    )

    return evaluateFindings(
      findings,
      'hosted-api-server-unreachable',
      (passed) => `${formatNameList(passed.map(({ name }) => name))} ready`,
    )
  },
})

const versions = defineCheck({
  id: 'hosted/versions',
  description: 'every API server in the host cluster runs the version in the file',
  needs: ['hosted', 'api-servers'],
  after: ['hosted/reached'],
  steady: true,
  applies: isHosted,
  evaluate: (cluster, observed, { hosted: facts }) => {
    if (!facts) return checkUnknown('the host cluster was not queried')

    const findings = evaluateEndpoints(cluster, observed, facts, ({ machine, version }) => {
      if (!version) return findingUnknown(machine, 'version unknown')
      return version === cluster.kubernetesVersion
        ? findingOk(machine)
        : findingFailed(machine, `runs ${version} instead of ${cluster.kubernetesVersion}`)
    })

    return evaluateFindings(findings, 'api-server-version-differs', cluster.kubernetesVersion)
  },
})

const budgets = defineCheck({
  id: 'hosted/budgets',
  description: 'a drain in the host cluster stops at most one pod of each component at a time',
  needs: ['hosted'],
  after: ['hosted/replicas'],
  steady: true,
  applies: isHosted,
  evaluate: (cluster, _observed, { hosted: facts }) => {
    if (!facts) return checkUnknown('the host cluster was not queried')

    const machine = cluster.hosted?.host.name ?? ''
    const findings = hostedComponents.map((name) =>
      facts.budgets.includes(name)
        ? findingOk(name)
        : findingFailed(name, 'has no PodDisruptionBudget', { machine }),
    )

    return evaluateFindings(findings, 'hosted-disruption-budget-missing', (passed) =>
      formatNameList(passed.map(({ name }) => name)),
    )
  },
})

const address = defineCheck({
  id: 'hosted/address',
  description: 'the load balancer of the host cluster has assigned the address of the API servers',
  needs: ['hosted'],
  applies: (cluster) => cluster.hosted?.service.type === 'LoadBalancer',
  evaluate: (cluster, _observed, { hosted: facts }) => {
    const service = cluster.hosted?.service
    if (!facts || service?.type !== 'LoadBalancer') {
      return checkUnknown('the host cluster was not queried')
    }

    const machine = cluster.hosted?.host.name ?? ''
    const isAssigned = facts.addresses.includes(service.address)
    const findings = [
      isAssigned
        ? findingOk(service.address)
        : findingFailed(service.address, `has ${formatNameList(facts.addresses)}`, { machine }),
    ]

    return evaluateFindings(findings, 'hosted-address-not-assigned', service.address)
  },
})

/** Health checks for a control plane that runs as pods in a host cluster. */
export const hostedChecks: readonly Check[] = [replicas, address, reachability, versions, budgets]
