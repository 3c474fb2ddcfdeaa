// Health checks of the proxies (haproxy or nginx) in front of the API servers.

import { groupBy } from '../base/group-by.js'
import { toPlainLine } from '../base/plain-line.js'
import { apiServerCount, type Cluster, type MachineSpec } from '../model/cluster.js'
import type { BalancerFacts, Observed } from '../model/observed.js'
import { getProxyKind } from '../model/proxy.js'
import { apiEndpoints, getProxyBinding } from '../render/endpoint.js'
import { nginxNeedsNonlocalBind } from '../render/nginx.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
  formatNameList,
} from './check.js'
import { groupMachinesByValue, reportDisagreement, type ValueGroup } from './disagreement.js'
import {
  needsBackendStates,
  needsBalancerLogins,
  needsManagedConfiguration,
} from './requirements.js'

type Backend = BalancerFacts['backends'][number]

const listProxyMachines = (cluster: Cluster): MachineSpec[] =>
  cluster.machines.filter((machine) => getProxyBinding(cluster, machine) !== undefined)

const hasProxy = (cluster: Cluster): boolean => listProxyMachines(cluster).length > 0

/** Open-source nginx does not report the state of its backends. */
const reportsBackends = (cluster: Cluster): boolean =>
  hasProxy(cluster) && getProxyKind(cluster) === 'haproxy'

const inspectProxies = (
  cluster: Cluster,
  observed: Observed,
  inspect: (facts: BalancerFacts) => Finding | Finding[],
): Finding[] =>
  listProxyMachines(cluster).flatMap(({ name }) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    if (!facts) return findingUnknown(name)
    return facts.reachable === false
      ? findingUnknown(name, facts.error ?? 'not reachable')
      : inspect(facts)
  })

const inspectProcess = ({ machine, running: isRunning, error }: BalancerFacts): Finding =>
  isRunning ? findingOk(machine) : findingFailed(machine, error ?? 'the proxy does not run')

const runningCheck = defineCheck({
  id: 'balancer/running',
  description: 'the proxy runs on every balancer',
  needs: ['balancers'],
  applies: hasProxy,
  requires: [needsBalancerLogins],
  evaluate: (cluster, observed) => {
    const findings = inspectProxies(cluster, observed, inspectProcess)
    return evaluateFindings(findings, 'balancer-not-running', formatFindingNames)
  },
})

const isRelevantBackend = (cluster: Cluster, { status, server }: Backend): boolean => {
  // Backends without a health check receive traffic only if all checks fail. Their status says
  // nothing about the servers.
  if (status === 'no check') return false
  if (status === 'UP' || cluster.hosted !== undefined || !server) return true

  // A server that is down gets no traffic, so it matters only if the cluster relies on it.
  return apiEndpoints(cluster).some(({ name }) => name === server)
}

/**
 * One row for each server that is down. haproxy lists a server both in the backend that checks it
 * and in the backend that sends it traffic. The row of the health check has the reason.
 */
const listDownServers = (rows: readonly Backend[]): Backend[] => {
  const downRows = rows.filter(({ status }) => status !== 'UP')
  const rowsByServer = groupBy(downRows, ({ server }) => server)

  return [...rowsByServer.values()]
    .map((serverRows) => serverRows.find((row) => row.checkStatus) ?? serverRows[0])
    .filter((row) => row !== undefined)
}

/** Such as "cp-1 is DOWN (L7STS: 403 Forbidden)". */
const describeDownServer = (backend: Backend): string => {
  const { server, status, checkStatus, checkCode, checkMessage = '' } = backend
  const result = toPlainLine(`${checkCode ?? ''} ${checkMessage}`, 100)
  const reason = [checkStatus, result].filter(Boolean).join(': ')

  return `${server} is ${status}${reason ? ` (${reason})` : ''}`
}

const inspectBackends = (
  cluster: Cluster,
  facts: BalancerFacts,
  desiredCount: number,
): Finding | Finding[] => {
  if (!facts.running) return inspectProcess(facts)

  const rows = facts.backends.filter((row) => isRelevantBackend(cluster, row))
  const downServers = listDownServers(rows)

  // With a hosted control plane, the balancer checks every node of the host cluster. Nodes without
  // an API server are down.
  const maxDown = cluster.hosted ? Math.max(0, apiEndpoints(cluster).length - desiredCount) : 0
  if (downServers.length > maxDown) {
    return downServers.map((backend) => {
      const { server, status, checkStatus, checkCode } = backend
      const data = { status, checkStatus, ...(checkCode ? { checkCode } : {}) }
      return findingFailed(facts.machine, describeDownServer(backend), { machine: server, data })
    })
  }

  if (rows.length === 0) return findingUnknown(facts.machine, 'haproxy reports no backends')

  // In an observed cluster (one that quorate did not build), `doctor` reports API servers that are
  // missing from the proxy's configuration, so this check passes.
  const upCount = new Set(rows.map(({ server }) => server)).size - downServers.length
  if (upCount < desiredCount && !cluster.observed) {
    return findingFailed(facts.machine, `uses ${upCount} API servers, the file has ${desiredCount}`)
  }

  return findingOk(facts.machine)
}

const backendsCheck = defineCheck({
  id: 'balancer/backends',
  description: 'every balancer reports every API server as up',
  needs: ['balancers'],
  after: ['control-plane/ready', 'hosted/reached', 'balancer/running'],
  applies: reportsBackends,
  requires: [needsBalancerLogins, needsBackendStates],
  evaluate: (cluster, observed) => {
    const desiredCount =
      cluster.hosted?.service.type === 'LoadBalancer' ? 1 : apiServerCount(cluster)
    const findings = inspectProxies(cluster, observed, (facts) =>
      inspectBackends(cluster, facts, desiredCount),
    )

    const servers = cluster.observed ? 'all' : `${desiredCount} of ${desiredCount}`
    const evidence = `${servers} up on ${formatFindingNames(findings)}`
    return evaluateFindings(findings, 'balancer-backend-down', evidence)
  },
})

/**
 * On a machine with an API server, nginx listens only on the virtual IP, so its configuration
 * differs from that of other balancers.
 */
const listensOnlyOnVirtualIp = (cluster: Cluster, name: string): boolean =>
  cluster.machines.some(
    (machine) => machine.name === name && nginxNeedsNonlocalBind(cluster, machine),
  )

const groupByConfigDigest = (balancers: readonly BalancerFacts[]): ValueGroup[] => {
  const withDigest = balancers.filter(({ configSum }) => configSum)
  return groupMachinesByValue(withDigest, ({ configSum }) => configSum ?? '')
}

const formatDigest = ({ value }: ValueGroup): string => value.slice(0, 12)

const sameConfigCheck = defineCheck({
  id: 'balancer/same-config',
  description: 'all balancers have the same proxy configuration',
  needs: ['balancers'],
  steady: true,
  // A change removes every difference except manual edits, which only the user can resolve.
  needsManualRepair: () => true,
  applies: (cluster) => listProxyMachines(cluster).length > 1,
  requires: [needsManagedConfiguration],
  evaluate: (cluster, observed) => {
    const comparableSets = groupBy(observed.balancers, ({ machine }) =>
      listensOnlyOnVirtualIp(cluster, machine),
    )
    const groupsPerSet = [...comparableSets.values()].map(groupByConfigDigest)

    const conflict = groupsPerSet.find((groups) => groups.length > 1)
    if (conflict) {
      const details = conflict.map(
        (group) => `${formatNameList(group.machines)} ${formatDigest(group)}`,
      )
      return reportDisagreement('balancer-configurations-differ', conflict, details.join('; '))
    }

    const findings = inspectProxies(cluster, observed, ({ machine, configSum }) =>
      configSum ? findingOk(machine) : findingUnknown(machine, 'its configuration was not read'),
    )
    return evaluateFindings(
      findings,
      'balancer-configurations-differ',
      () => `sha256 ${groupsPerSet.flat().map(formatDigest).join(' and ')}`,
    )
  },
})

export const balancerChecks: readonly Check[] = [runningCheck, backendsCheck, sameConfigCheck]
