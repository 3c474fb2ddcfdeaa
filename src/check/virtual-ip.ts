// Health checks of the virtual IP, and of the API endpoint whether or not it is a virtual IP. A
// holder is a machine that currently has the address.

import { endpointAddresses } from '../features/dual-stack/model.js'
import { balancers, type Cluster, hasVirtualIp, isEndpointNameOnly } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateFindings,
  findingFailed,
  findingOk,
  formatFindingNames,
  formatNameList,
} from './check.js'
import { needsBalancerLogins } from './requirements.js'
import { getVipHintData, inspectBalancers, majorityChecks } from './virtual-ip-quorum.js'

const evaluateHolders = (
  cluster: Cluster,
  observed: Observed,
  address: string,
  holders: readonly string[],
): Evaluation => {
  const balancerNames = balancers(cluster).map((balancer) => balancer.name)
  const data = { address, units: getVipHintData(cluster).units }
  if (holders.length > 1) {
    return checkFailed('virtual-ip-duplicated', `${formatNameList(holders)} hold ${address}`, {
      machine: holders[1] ?? '',
      data,
    })
  }

  const [holder] = holders
  if (holder && !balancerNames.includes(holder)) {
    return checkFailed('virtual-ip-on-wrong-machine', `${holder} holds ${address}`, {
      machine: holder,
      data: { address },
    })
  }

  // An unreachable machine may hold the address too, or instead.
  const unreachableNames = balancerNames.filter((name) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    return !facts || facts.reachable === false
  })
  if (unreachableNames.length > 0) {
    const holderNote = holder ? `; ${holder} holds ${address}` : ''
    return checkUnknown(
      `${formatNameList(unreachableNames)} not reachable${holderNote}`,
      unreachableNames[0],
    )
  }

  if (!holder) {
    return checkFailed('virtual-ip-unassigned', `no machine holds ${address}`, {
      machine: balancerNames[0] ?? '',
      data,
    })
  }

  return checkPassed(`${holder} holds ${address}`)
}

const singleHolderCheck = defineCheck({
  id: 'virtual-ip/one-holder',
  description: 'exactly one machine holds the virtual IP, and it is a balancer',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [needsBalancerLogins],
  evaluate: (cluster, observed) =>
    evaluateHolders(cluster, observed, cluster.endpoint.address, observed.virtualIpHolders),
})

const listSecondaryAddresses = (cluster: Cluster): string[] => endpointAddresses(cluster).slice(1)

/**
 * Separate from the check of the primary address, because during a rolling change of the balancers
 * a newly added address may not have a holder yet.
 */
const secondaryAddressesCheck = defineCheck({
  id: 'virtual-ip/other-addresses',
  description: 'exactly one balancer holds each further address of the API',
  needs: ['balancers'],
  applies: (cluster) => hasVirtualIp(cluster) && listSecondaryAddresses(cluster).length > 0,
  evaluate: (cluster, observed) => {
    const { otherHolders = {} } = observed
    const evaluations = listSecondaryAddresses(cluster).map((address) => {
      const holders = otherHolders[address]
      return holders
        ? evaluateHolders(cluster, observed, address, holders)
        : checkUnknown(`${address} was not searched`)
    })

    const failure = evaluations.find(({ verdict }) => verdict !== 'True')
    return failure ?? checkPassed(evaluations.map(({ evidence }) => evidence).join('; '))
  },
})

/** Without this check, a broken standby would go unnoticed until the holder fails. */
const standbyCheck = defineCheck({
  id: 'virtual-ip/standby',
  description: 'every balancer has or can take over the virtual IP',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [needsBalancerLogins],
  evaluate: (cluster, observed) => {
    const findings = inspectBalancers(cluster, observed, ({ machine, standby, restrictions }) => {
      if (!standby) return undefined
      if (standby === 'ready') return findingOk(machine)

      const cause = restrictions?.find((restriction) => restriction.what === standby)
      const repair = cause?.undo ?? getVipHintData(cluster).repair
      return findingFailed(machine, standby, { data: { repair } })
    })

    return evaluateFindings(findings, 'balancer-cannot-take-over', formatFindingNames)
  },
})

const endpointCheck = defineCheck({
  id: 'endpoint/answers',
  description: 'the API responds to /readyz through the endpoint',
  needs: ['endpoint'],
  evaluate: (cluster, { endpoint }) => {
    const target = isEndpointNameOnly(cluster)
      ? 'the nearest API server, without the name'
      : `${cluster.endpoint.address}:${cluster.endpoint.port}`
    if (!endpoint) return checkUnknown(`${target} was not queried`)
    if (!endpoint.ready) {
      return checkFailed('endpoint-unreachable', `${target}: ${endpoint.error ?? 'not ready'}`, {
        data: { endpoint: target },
      })
    }

    const latency = endpoint.latencyMs === undefined ? '' : ` in ${endpoint.latencyMs} ms`
    return checkPassed(`${target}${latency}`)
  },
})

export const virtualIpChecks: readonly Check[] = [
  ...majorityChecks,
  singleHolderCheck,
  secondaryAddressesCheck,
  standbyCheck,
  endpointCheck,
]
