import { hostedChecks } from '../features/hosted/check.js'
import type { NotApplicable } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { lackOf } from '../model/condition.js'
import { apiWorkChecks } from './api-work.js'
import { backupChecks } from './backups.js'
import { balancerChecks } from './balancer.js'
import { certificateChecks } from './certificates.js'
import type { Check } from './claim.js'
import { controlPlaneChecks } from './control-plane.js'
import { dnsChecks } from './dns.js'
import { endpointNameChecks } from './endpoint-name.js'
import { wayChecks } from './entries.js'
import { etcdChecks } from './etcd.js'
import { leaseChecks } from './leases.js'
import { loadBalancerChecks } from './load-balancer.js'
import { machineChecks } from './machines.js'
import { nodeChecks } from './nodes.js'
import { featureChecks } from './of-features.js'
import { serviceChecks } from './services.js'
import { startupChecks } from './startup.js'
import { entryClaims } from './virtual-ip.js'
import { workloadChecks } from './workload.js'

const ordered: readonly Check[] = [
  ...machineChecks,
  ...etcdChecks,
  ...controlPlaneChecks,
  ...hostedChecks,
  ...balancerChecks,
  ...entryClaims,
  ...wayChecks,
  ...endpointNameChecks,
  ...certificateChecks,
  ...leaseChecks,
  ...nodeChecks,
  ...dnsChecks,
  ...serviceChecks,
  ...workloadChecks,
  ...loadBalancerChecks,
  ...startupChecks,
  ...apiWorkChecks,
  ...backupChecks,
]

/**
 * Everything that `check` examines, from machines to the user's view. Those of a feature come last,
 * unless they have a place above.
 */
export const checks: readonly Check[] = [...new Set([...ordered, ...featureChecks])]

export const listChecks = (cluster: Cluster): Check[] =>
  checks.filter((check) => check.applies(cluster) && !lackOf(check.requires, cluster))

/**
 * The checks about components of this cluster whose test lacks something. Only an observed cluster
 * has any.
 */
export const notApplicableTo = (cluster: Cluster): NotApplicable[] =>
  checks.flatMap(({ id, claim, applies, requires }) => {
    const evidence = applies(cluster) ? lackOf(requires, cluster) : undefined
    return evidence ? [{ id, claim, verdict: 'NotApplicable', evidence }] : []
  })

/** The checks that must hold before a cluster counts as up. */
export const listRequiredChecks = (cluster: Cluster): Check[] =>
  listChecks(cluster).filter((check) => !check.advice)
