// Reduces the observed state of a cluster to a "mark" per machine: the health level and short notes
// that `quorate status` shows.

import { type Cluster, isNode, type MachineSpec } from '../../model/cluster.js'
import { hasLogin } from '../../model/condition.js'
import type { Observed } from '../../model/observed.js'

/** `plain` = health is not shown at all. `unknown` = it could not be observed. */
export type Level = 'plain' | 'good' | 'warn' | 'bad' | 'unknown'

/** The health of a machine or of the API endpoint, as the topology diagram shows it. */
export interface Mark {
  level: Level
  /** Short texts, at most about 22 characters each. */
  notes: string[]
}

export interface Marks {
  machines: ReadonlyMap<string, Mark>
  endpoint: Mark
}

const severityOrder: readonly Level[] = ['plain', 'good', 'unknown', 'warn', 'bad']
const pickWorse = (a: Level, b: Level): Level =>
  severityOrder.indexOf(a) >= severityOrder.indexOf(b) ? a : b

/** Marks for a cluster without observations. */
export const buildPlainMarks = (cluster: Cluster): Marks => ({
  machines: new Map(
    cluster.machines.map((machine) => [machine.name, { level: 'plain', notes: [] }]),
  ),
  endpoint: { level: 'plain', notes: [] },
})

/** Adds notes to a machine's mark, and raises its level if the new one is worse. */
type Report = (level: Level, ...notes: string[]) => void

const evaluateBalancer = (name: string, observed: Observed, report: Report): void => {
  const balancer = observed.balancers.find(({ machine }) => machine === name)
  if (!balancer) {
    report('unknown')
  } else if (!balancer.running) {
    report('bad', 'proxy stopped')
  } else {
    // The same server appears in several backends.
    const downBackends = balancer.backends.filter(({ status }) => status.startsWith('DOWN'))
    const downServers = [...new Set(downBackends.map(({ server }) => server))]

    if (downServers.length > 2) report('warn', `sees ${downServers.length} servers down`)
    else if (downServers.length > 0) report('warn', `sees ${downServers.join(', ')} down`)
  }

  // `vote` is only set if a majority of balancers assigns the virtual IP (Pacemaker). `standby` is
  // 'ready', or the reason why this balancer cannot take the address over.
  if (balancer?.vote?.quorate === false) {
    report('bad', 'not in the quorum')
  } else if (balancer?.running && (balancer.standby ?? 'ready') !== 'ready') {
    report('warn', 'cannot take over')
  }

  if (observed.virtualIpHolders.includes(name)) report('good', 'has the virtual IP')
}

const evaluateEtcdMember = (
  name: string,
  observed: Observed,
  leaderId: string | undefined,
  report: Report,
) => {
  const member = observed.etcd.find(({ machine }) => machine === name)
  if (!member) return report('unknown')
  if (!member.reachable) return report('bad', 'etcd not responding')

  if (member.isLearner) report('warn', 'etcd learner')
  if (member.alarms && member.alarms.length > 0) {
    report('bad', `etcd alarm ${member.alarms[0]?.alarm ?? ''}`.trim())
  }
  if (leaderId !== undefined && member.memberId === leaderId) report('good', 'etcd leader')
}

const evaluateApiServer = (name: string, observed: Observed, report: Report): void => {
  const server = observed.apiServers.find(({ machine }) => machine === name)
  if (!server) report('unknown')
  else if (!server.ready) report('bad', 'API server not ready')
}

const evaluateNode = (name: string, observed: Observed, report: Report) => {
  if (observed.nodes.length === 0) return report('unknown')

  const node = observed.nodes.find((candidate) => candidate.name === name)
  if (!node) return report('bad', 'not a node yet')

  if (!node.ready) report('bad', 'node not ready')
  if (node.unschedulable) report('warn', 'cordoned')
}

const evaluateMachine = (
  cluster: Cluster,
  { name, roles }: MachineSpec,
  observed: Observed,
  leaderId: string | undefined,
): Mark => {
  const mark: Mark = { level: 'good', notes: [] }
  const report: Report = (level, ...notes) => {
    mark.level = pickWorse(mark.level, level)
    mark.notes.push(...notes)
  }

  const facts = observed.machines.find(({ machine }) => machine === name)
  if (!facts) {
    report('unknown', ...(hasLogin(cluster, name) ? [] : ['no login']))
  } else if (!facts.reachable) {
    report('bad', 'unreachable')
    return mark
  }

  if (roles.includes('balancer')) evaluateBalancer(name, observed, report)
  if (roles.includes('etcd')) evaluateEtcdMember(name, observed, leaderId, report)
  if (roles.includes('control-plane')) evaluateApiServer(name, observed, report)
  if (isNode({ roles })) {
    evaluateNode(name, observed, report)
  }

  return mark
}

const evaluateEndpoint = ({ endpoint }: Observed): Mark => {
  if (!endpoint) return { level: 'unknown', notes: ['not checked'] }
  if (!endpoint.ready) return { level: 'bad', notes: ['does not respond'] }

  const latency = endpoint.latencyMs === undefined ? '' : ` in ${Math.round(endpoint.latencyMs)} ms`
  return { level: 'good', notes: [`responds${latency}`] }
}

/** Returns the ID of the etcd leader that most members report. */
const findEtcdLeader = (observed: Observed): string | undefined => {
  const votes = new Map<string, number>()
  for (const member of observed.etcd) {
    if (member.leaderId) votes.set(member.leaderId, (votes.get(member.leaderId) ?? 0) + 1)
  }

  return [...votes.entries()].sort((a, b) => b[1] - a[1])[0]?.[0]
}

/**
 * Converts observations to marks for each machine and the endpoint. What could not be observed is
 * `unknown`, never `good`.
 */
export const buildMarks = (cluster: Cluster, observed: Observed): Marks => {
  const leaderId = findEtcdLeader(observed)
  const endpoint = evaluateEndpoint(observed)

  return {
    machines: new Map(
      cluster.machines.map((machine) => [
        machine.name,
        evaluateMachine(cluster, machine, observed, leaderId),
      ]),
    ),
    endpoint,
  }
}
