import { endpointAddresses } from '../features/dual-stack/model.js'
import { balancers, type Cluster, hasOnlyName, hasVirtualIp } from '../model/cluster.js'
import type { Observed } from '../model/observed.js'
import { broken, type Claim, defineClaim, fine, held, type Judgement, judgeAll, listed, unseen, wrong } from './claim.js'
import { commandsOf, majorityClaims, perBalancer } from './majority.js'
import { withBalancerLogins } from './requirements.js'

const judgeHolders = (cluster: Cluster, observed: Observed, address: string, holders: readonly string[]): Judgement => {
  const known = balancers(cluster).map((m) => m.name)
  const data = { address, units: commandsOf(cluster).units }
  if (holders.length > 1) return broken('virtual-ip-duplicated', `${listed(holders)} hold ${address}`, { machine: holders[1] ?? '', data })
  const [holder] = holders
  if (holder && !known.includes(holder))
    return broken('virtual-ip-on-wrong-machine', `${holder} holds ${address}`, { machine: holder, data: { address } })
  // An unreachable machine may hold the address too, or instead.
  const hidden = known.filter((name) => {
    const facts = observed.balancers.find((one) => one.machine === name)
    return !facts || facts.reachable === false
  })
  if (hidden.length > 0) return unseen(`${listed(hidden)} not reachable${holder ? `; ${holder} holds ${address}` : ''}`, hidden[0])
  if (!holder) return broken('virtual-ip-unassigned', `no machine holds ${address}`, { machine: known[0] ?? '', data })
  return held(`${holder} holds ${address}`)
}

const oneHolder = defineClaim({
  id: 'virtual-ip/one-holder',
  claim: 'exactly one machine holds the virtual IP, and it is a balancer',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [withBalancerLogins],
  judge: (cluster, observed) => judgeHolders(cluster, observed, cluster.endpoint.address, observed.virtualIpHolders),
})

const otherAddresses = (cluster: Cluster): string[] => endpointAddresses(cluster).slice(1)

/** Separate from the endpoint: while balancers change one after another, none may have a new address yet. */
const othersHeld = defineClaim({
  id: 'virtual-ip/other-addresses',
  claim: 'exactly one balancer holds each further address of the API',
  needs: ['balancers'],
  applies: (cluster) => hasVirtualIp(cluster) && otherAddresses(cluster).length > 0,
  judge: (cluster, observed) => {
    const { otherHolders = {} } = observed
    const all = otherAddresses(cluster).map((address) => {
      const holders = otherHolders[address]
      return holders ? judgeHolders(cluster, observed, address, holders) : unseen(`${address} was not searched`)
    })
    return all.find((one) => one.verdict !== 'True') ?? held(all.map((one) => one.evidence).join('; '))
  },
})

/** Nobody notices a standby that does not work, until the holder fails. */
const standby = defineClaim({
  id: 'virtual-ip/standby',
  claim: 'every balancer has or can take over the virtual IP',
  needs: ['balancers'],
  applies: hasVirtualIp,
  requires: [withBalancerLogins],
  judge: (cluster, observed) => {
    const findings = perBalancer(cluster, observed, ({ machine, standby, restrictions }) => {
      if (!standby) return undefined
      const repair = restrictions?.find(({ what }) => what === standby)?.undo ?? commandsOf(cluster).repair
      return standby === 'ready' ? fine(machine) : wrong(machine, standby, { data: { repair } })
    })
    return judgeAll(findings, 'balancer-cannot-take-over', (all) => listed(all.map((one) => one.name)))
  },
})

const answers = defineClaim({
  id: 'endpoint/answers',
  claim: 'the API answers /readyz through the endpoint',
  needs: ['endpoint'],
  judge: (cluster, { endpoint }) => {
    const where = hasOnlyName(cluster) ? 'the nearest API server, without the name' : `${cluster.endpoint.address}:${cluster.endpoint.port}`
    if (!endpoint) return unseen(`${where} was not queried`)
    if (!endpoint.ready) return broken('endpoint-unreachable', `${where}: ${endpoint.error ?? 'not ready'}`, { data: { endpoint: where } })
    return held(`${where}${endpoint.latencyMs === undefined ? '' : ` in ${endpoint.latencyMs} ms`}`)
  },
})

export const entryClaims: readonly Claim[] = [...majorityClaims, oneHolder, othersHeld, standby, answers]
