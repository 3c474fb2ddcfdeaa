import { hostedChecks } from '../features/hosted/check.js'
import type { NotApplicable } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { findUnmetReason } from '../model/condition.js'
import { apiHealthChecks } from './api-health.js'
import { apiRouteChecks } from './api-routes.js'
import { backupChecks } from './backups.js'
import { balancerChecks } from './balancer.js'
import { certificateChecks } from './certificates.js'
import type { Check } from './check.js'
import { componentsCheck } from './components.js'
import { controlPlaneChecks } from './control-plane.js'
import { dnsChecks } from './dns.js'
import { endpointNameChecks } from './endpoint-name.js'
import { etcdChecks } from './etcd.js'
import { leaseChecks } from './leases.js'
import { loadBalancerChecks } from './load-balancer.js'
import { machineChecks } from './machines.js'
import { nameServerChecks } from './name-servers.js'
import { nodeChecks } from './nodes.js'
import { featureChecks } from './of-features.js'
import { serviceChecks } from './services.js'
import { startupChecks } from './startup.js'
import { virtualIpChecks } from './virtual-ip.js'
import { workloadChecks } from './workload.js'

const orderedChecks: readonly Check[] = [
  ...machineChecks,
  ...etcdChecks,
  ...controlPlaneChecks,
  ...hostedChecks,
  ...balancerChecks,
  ...virtualIpChecks,
  componentsCheck,
  ...apiRouteChecks,
  ...endpointNameChecks,
  ...certificateChecks,
  ...leaseChecks,
  ...nodeChecks,
  ...dnsChecks,
  ...serviceChecks,
  ...workloadChecks,
  ...nameServerChecks,
  ...loadBalancerChecks,
  ...startupChecks,
  ...apiHealthChecks,
  ...backupChecks,
]

/**
 * All health checks, ordered from the machines up to what users see. The checks of features come
 * last, unless they are listed above.
 */
export const checks: readonly Check[] = [...new Set([...orderedChecks, ...featureChecks])]

export const listChecks = (cluster: Cluster): Check[] =>
  checks.filter((check) => check.applies(cluster) && !findUnmetReason(check.requires, cluster))

/**
 * Selects checks by ID (`etcd/members`) or by area (`etcd`). Without selectors, returns them all.
 */
export const selectChecks = (candidates: Check[], selectors?: readonly string[]): Check[] => {
  if (!selectors) return candidates

  return candidates.filter(({ id }) =>
    selectors.some((selector) => id === selector || id.startsWith(`${selector}/`)),
  )
}

/**
 * The checks that concern a component of this cluster, but whose preconditions are not met. Only an
 * observed cluster has any.
 */
export const listNotApplicableChecks = (cluster: Cluster): NotApplicable[] => {
  const results: NotApplicable[] = []
  for (const check of checks) {
    if (!check.applies(cluster)) continue

    const evidence = findUnmetReason(check.requires, cluster)
    if (evidence) {
      results.push({ id: check.id, claim: check.description, verdict: 'NotApplicable', evidence })
    }
  }

  return results
}

/** The checks that must pass before a cluster counts as up. */
export const listRequiredChecks = (cluster: Cluster): Check[] =>
  listChecks(cluster).filter((check) => !check.isAdvisory)
