import { hostedClaims } from '../features/hosted/check.js'
import type { NotApplicable } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { lackOf } from '../model/condition.js'
import { apiWorkClaims } from './api-work.js'
import { backupClaims } from './backups.js'
import { balancerClaims } from './balancer.js'
import { certificateClaims } from './certificates.js'
import type { Claim } from './claim.js'
import { controlPlaneClaims } from './control-plane.js'
import { dnsClaims } from './dns.js'
import { endpointNameClaims } from './endpoint-name.js'
import { wayClaims } from './entries.js'
import { etcdClaims } from './etcd.js'
import { leaseClaims } from './leases.js'
import { loadBalancerClaims } from './load-balancer.js'
import { machineClaims } from './machines.js'
import { nodeClaims } from './nodes.js'
import { featureClaims } from './of-features.js'
import { serviceClaims } from './services.js'
import { startupClaims } from './startup.js'
import { entryClaims } from './virtual-ip.js'
import { workloadClaims } from './workload.js'

const ordered: readonly Claim[] = [
  ...machineClaims,
  ...etcdClaims,
  ...controlPlaneClaims,
  ...hostedClaims,
  ...balancerClaims,
  ...entryClaims,
  ...wayClaims,
  ...endpointNameClaims,
  ...certificateClaims,
  ...leaseClaims,
  ...nodeClaims,
  ...dnsClaims,
  ...serviceClaims,
  ...workloadClaims,
  ...loadBalancerClaims,
  ...startupClaims,
  ...apiWorkClaims,
  ...backupClaims,
]

/** Everything that `check` examines, from machines to the user's view. Those of a feature come last, unless they have a place above. */
export const claims: readonly Claim[] = [...new Set([...ordered, ...featureClaims])]

export const claimsOf = (cluster: Cluster): Claim[] => claims.filter((one) => one.applies(cluster) && !lackOf(one.requires, cluster))

/** The claims about components of this cluster whose test lacks something. Only an observed cluster has any. */
export const notApplicableTo = (cluster: Cluster): NotApplicable[] =>
  claims.flatMap(({ id, claim, applies, requires }) => {
    const evidence = applies(cluster) ? lackOf(requires, cluster) : undefined
    return evidence ? [{ id, claim, verdict: 'NotApplicable', evidence }] : []
  })

/** The claims that must hold before a cluster counts as up. */
export const necessaryClaimsOf = (cluster: Cluster): Claim[] => claimsOf(cluster).filter((one) => !one.advice)
