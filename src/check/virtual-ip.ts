import { endpointAddresses } from '../features/dual-stack/model.js'
import { balancers, type Cluster, hasOnlyName, hasVirtualIp } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateAll,
  fine,
  listed,
  wrong,
} from './claim.js'
import { commandsOf, majorityChecks, perBalancer } from './majority.js'
import { withBalancerLogins } from './requirements.js'

const evaluateHolders = (
  cluster: Cluster,
  observed: Observed,
  address: string,
  holders: readonly string[],
): Evaluation => {
  const known = balancers(cluster).map((balancer) => balancer.name)
  const data = { address, units: commandsOf(cluster).units }
  if (holders.length > 1) {
    return checkFailed('virtual-ip-duplicated', `${listed(holders)} hold ${address}`, {
      machine: holders[1] ?? '',
      data,
    })
  }

  const [holder] = holders
  if (holder && !known.includes(holder)) {
    return checkFailed('virtual-ip-on-wrong-machine', `${holder} holds ${address}`, {
      machine: holder,
      data: { address },
    })
  }

  // An unreachable machine may hold the address too, or instead.
  const hidden = known.filter((name) => {
    const facts = observed.balancers.find((balancer) => balancer.machine === name)
    return !facts || facts.reachable === false
  })
  if (hidden.length > 0) {
    return checkUnknown(
      `${listed(hidden)} not reachable${holder ? `; ${holder} holds ${address}` : ''}`,
      hidden[0],
    )
  }

  if (!holder) {
    return checkFailed('virtual-ip-unassigned', `no machine holds ${address}`, {
      machine: known[0] ?? '',
      data,
    })
  }

  return checkPassed(`${holder} holds ${address}`)
}

const oneHolder = defineCheck({
  id: 'virtual-ip/one-holder',
  claim: 'exactly one machine holds the virtual IP, and it is a balancer',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [withBalancerLogins],
  judge: (cluster, observed) =>
    evaluateHolders(cluster, observed, cluster.endpoint.address, observed.virtualIpHolders),
})

const otherAddresses = (cluster: Cluster): string[] => endpointAddresses(cluster).slice(1)

/**
 * Separate from the endpoint: while balancers change one after another, none may have a new address
 * yet.
 */
const othersHeld = defineCheck({
  id: 'virtual-ip/other-addresses',
  claim: 'exactly one balancer holds each further address of the API',
  needs: ['balancers'],
  applies: (cluster) => hasVirtualIp(cluster) && otherAddresses(cluster).length > 0,
  judge: (cluster, observed) => {
    const { otherHolders = {} } = observed
    const all = otherAddresses(cluster).map((address) => {
      const holders = otherHolders[address]
      return holders
        ? evaluateHolders(cluster, observed, address, holders)
        : checkUnknown(`${address} was not searched`)
    })

    return (
      all.find((one) => one.verdict !== 'True') ??
      checkPassed(all.map((one) => one.evidence).join('; '))
    )
  },
})

/** Nobody notices a standby that does not work, until the holder fails. */
const standby = defineCheck({
  id: 'virtual-ip/standby',
  claim: 'every balancer has or can take over the virtual IP',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [withBalancerLogins],
  judge: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, standby, restrictions }) => {
      if (!standby) return undefined
      const repair =
        restrictions?.find(({ what }) => what === standby)?.undo ?? commandsOf(cluster).repair
      return standby === 'ready' ? fine(machine) : wrong(machine, standby, { data: { repair } })
    })

    return evaluateAll(findings, 'balancer-cannot-take-over', (all) =>
      listed(all.map((one) => one.name)),
    )
  },
})

const responses = defineCheck({
  id: 'endpoint/answers',
  claim: 'the API answers /readyz through the endpoint',
  needs: ['endpoint'],
  judge: (cluster, { endpoint }) => {
    const where = hasOnlyName(cluster)
      ? 'the nearest API server, without the name'
      : `${cluster.endpoint.address}:${cluster.endpoint.port}`
    if (!endpoint) return checkUnknown(`${where} was not queried`)
    if (!endpoint.ready) {
      return checkFailed('endpoint-unreachable', `${where}: ${endpoint.error ?? 'not ready'}`, {
        data: { endpoint: where },
      })
    }

    return checkPassed(
      `${where}${endpoint.latencyMs === undefined ? '' : ` in ${endpoint.latencyMs} ms`}`,
    )
  },
})

export const entryClaims: readonly Check[] = [
  ...majorityChecks,
  oneHolder,
  othersHeld,
  standby,
  responses,
]
