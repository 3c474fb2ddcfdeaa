// Converts the watcher's latest polls (`Facts`) into the machine, endpoint and leader status of a
// snapshot. Each status includes when it was observed and when it becomes stale.

import { getHolderHostname } from '../../client/kubernetes-lease.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { BalancerFacts, EtcdFacts } from '../../model/observed.js'
import type {
  Freshness,
  Snapshot,
  WatchedMachine,
  WatchedMember,
  WatchedProxy,
} from '../../model/snapshot.js'
import { summarizeReadyzFailures } from '../../observe/api-facts.js'
import type { Facts } from './facts.js'

export const getEtcdMemberState = ({
  reachable,
  leaderId,
  memberId,
  isLearner,
}: EtcdFacts): WatchedMember['state'] => {
  if (!reachable) return 'down'
  if (leaderId === undefined) return 'no-leader'
  if (isLearner) return 'learner'
  return leaderId === memberId ? 'leader' : 'follower'
}

const omitUndefined = <T extends object>(
  values: T,
): { [Key in keyof T]?: Exclude<T[Key], undefined> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as never

const toWatchedProxy = (
  { running, backends, standby }: BalancerFacts,
  freshness: Freshness,
): WatchedProxy => {
  // A server can be in several backends. Rows without a health check say nothing about its state.
  const rows = backends.filter(({ status }) => status !== 'no check')
  const isUp = (name: string): boolean =>
    rows.every(({ server, status }) => server !== name || status.startsWith('UP'))

  const names = [...new Set(rows.map(({ server }) => server))]
  return {
    ...freshness,
    running,
    backends: names.map((machine) => ({ machine, up: isUp(machine) })),
    ...omitUndefined({ standby }),
  }
}

const getSshStatus = (name: string, facts: Facts): WatchedMachine['ssh'] => {
  const poll = facts.machines?.last
  const host = poll?.observation.machines?.find(({ machine }) => machine === name)
  if (!poll || !host) return undefined

  return { ...poll.seen, reachable: host.reachable, ...omitUndefined({ reason: host.error }) }
}

const getApiServerStatus = (name: string, facts: Facts): WatchedMachine['apiServer'] => {
  const poll = facts['api-servers']?.last
  const server = poll?.observation.apiServers?.find(({ machine }) => machine === name)
  if (!poll || !server) return undefined

  const reason = server.ready ? undefined : summarizeReadyzFailures(server.failed)
  return {
    ...poll.seen,
    ready: server.ready,
    ...omitUndefined({ version: server.version, reason }),
  }
}

const getEtcdStatus = (name: string, facts: Facts): WatchedMachine['etcd'] => {
  const poll = facts.etcd?.last
  const member = poll?.observation.etcd?.find(({ machine }) => machine === name)
  if (!poll || !member) return undefined

  return {
    ...poll.seen,
    state: getEtcdMemberState(member),
    ...omitUndefined({
      version: member.version,
      sizeBytes: member.dbSizeBytes,
      reason: member.error,
    }),
  }
}

const getProxyStatus = (name: string, facts: Facts): WatchedMachine['proxy'] => {
  const poll = facts.balancers?.last
  const proxy = poll?.observation.balancers?.find(({ machine }) => machine === name)

  // Nothing is known about the proxy of an unreachable machine.
  if (!poll || !proxy || proxy.reachable === false) return undefined
  return toWatchedProxy(proxy, poll.seen)
}

const findNode = (name: string, facts: Facts) =>
  facts.nodes?.last?.observation.nodes?.find((node) => node.name === name)

const getNodeStatus = (name: string, facts: Facts): WatchedMachine['node'] => {
  const poll = facts.nodes?.last
  const node = findNode(name, facts)
  if (!poll || !node) return undefined

  return {
    ...poll.seen,
    ready: node.ready,
    version: node.kubeletVersion,
    cordoned: node.unschedulable,
  }
}

const toWatchedMachine = (
  { name, address, zone, roles }: MachineSpec,
  facts: Facts,
): WatchedMachine => ({
  name,
  address,
  roles,
  ...omitUndefined({
    zone: zone ?? findNode(name, facts)?.zone,
    ssh: getSshStatus(name, facts),
    apiServer: roles.includes('control-plane') ? getApiServerStatus(name, facts) : undefined,
    etcd: getEtcdStatus(name, facts),
    proxy: getProxyStatus(name, facts),
    node: getNodeStatus(name, facts),
  }),
})

const getLeaders = ({ leases, machines }: Facts): Snapshot['leases'] => {
  if (!leases?.last) return undefined

  const machineFacts = machines?.last?.observation.machines ?? []
  const items = (leases.last.observation.leases ?? [])
    .filter(({ name }) => name === 'kube-controller-manager' || name === 'kube-scheduler')
    .map(({ name, holder, renewAgeMs, durationMs, transitions }) => {
      const host = getHolderHostname(holder)
      const matches = machineFacts.filter(({ hostname }) => hostname === host)
      const machine = matches.length === 1 ? matches[0] : undefined

      // The renewal time comes from the holder's own clock, so correct for its skew.
      const isHeld = host !== '' && renewAgeMs + (machine?.clockSkewMs ?? 0) < durationMs
      return { name, transitions, ...(isHeld ? { holder: machine?.machine ?? host } : {}) }
    })

  return { ...leases.last.seen, items }
}

const getEndpointStatus = (facts: Facts): Snapshot['endpoint'] => {
  const poll = facts.endpoint?.last
  if (!poll?.observation.endpoint) return undefined

  const { ready, latencyMs, error } = poll.observation.endpoint
  return { ...poll.seen, ready, ...omitUndefined({ latencyMs, reason: error }) }
}

/** Describes the machines, the API endpoint and the leaders as last observed, even if stale. */
export const buildWatchedTopology = (
  cluster: Cluster,
  facts: Facts,
): Pick<Snapshot, 'machines' | 'endpoint' | 'leases'> => ({
  machines: cluster.machines.map((machine) => toWatchedMachine(machine, facts)),
  ...omitUndefined({ endpoint: getEndpointStatus(facts), leases: getLeaders(facts) }),
})
