import type { Cluster, MachineSpec } from '../../model/cluster.js'
import type { BalancerFacts, EtcdFacts } from '../../model/observed.js'
import type {
  Seen,
  Snapshot,
  WatchedMachine,
  WatchedMember,
  WatchedProxy,
} from '../../model/snapshot.js'
import { reasonNotReady } from '../../observe/api-facts.js'
import type { Facts } from './facts.js'

export const memberState = ({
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

/** Leaves out what is undefined. */
const known = <T extends object>(values: T): { [Key in keyof T]?: Exclude<T[Key], undefined> } =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as never

const proxyOf = ({ running, backends, standby }: BalancerFacts, seen: Seen): WatchedProxy => {
  // A server can be in several backends. Those without a check tell nothing about it.
  const rows = backends.filter(({ status }) => status !== 'no check')
  const isUp = (name: string): boolean =>
    rows.every(({ server, status }) => server !== name || status.startsWith('UP'))

  const names = [...new Set(rows.map(({ server }) => server))]
  return {
    ...seen,
    running,
    backends: names.map((machine) => ({ machine, up: isUp(machine) })),
    ...known({ standby }),
  }
}

const machineOf = ({ name, address, zone, roles }: MachineSpec, facts: Facts): WatchedMachine => {
  const [machines, servers, members, proxies, nodes] = (
    ['machines', 'api-servers', 'etcd', 'balancers', 'nodes'] as const
  ).map((part) => facts[part]?.last)
  const isOwn = ({ machine }: { machine: string }): boolean => machine === name
  const host = machines?.sight.machines?.find(isOwn)
  const server = roles.includes('control-plane')
    ? servers?.sight.apiServers?.find(isOwn)
    : undefined
  const member = members?.sight.etcd?.find(isOwn)

  const proxy = proxies?.sight.balancers?.find(isOwn)
  const node = nodes?.sight.nodes?.find((candidate) => candidate.name === name)
  return {
    name,
    address,
    roles,
    ...known({
      zone: zone ?? node?.zone,
      ssh: machines &&
        host && { ...machines.seen, reachable: host.reachable, ...known({ reason: host.error }) },
      apiServer: servers &&
        server && {
          ...servers.seen,
          ready: server.ready,
          ...known({
            version: server.version,
            reason: server.ready ? undefined : reasonNotReady(server.failed),
          }),
        },
      etcd: members &&
        member && {
          ...members.seen,
          state: memberState(member),
          ...known({
            version: member.version,
            sizeBytes: member.dbSizeBytes,
            reason: member.error,
          }),
        },
      // Nothing is known about the proxy of a machine that does not respond.
      proxy:
        proxies && proxy && proxy.reachable !== false ? proxyOf(proxy, proxies.seen) : undefined,
      node: nodes &&
        node && {
          ...nodes.seen,
          ready: node.ready,
          version: node.kubeletVersion,
          cordoned: node.unschedulable,
        },
    }),
  }
}

const leadersOf = ({ leases, machines }: Facts): Snapshot['leases'] => {
  if (!leases?.last) return undefined

  const items = (leases.last.sight.leases ?? [])
    .filter(({ name }) => name === 'kube-controller-manager' || name === 'kube-scheduler')
    .map(({ name, holder, renewAgeMs, durationMs, transitions }) => {
      // The holder is `<host name>_<uuid>`, and writes the time of its own clock.
      const [host = ''] = holder.split('_')
      const named =
        machines?.last?.sight.machines?.filter(({ hostname }) => hostname === host) ?? []
      const [machine] = named.length === 1 ? named : []
      const leads = host !== '' && renewAgeMs + (machine?.clockSkewMs ?? 0) < durationMs

      return { name, transitions, ...(leads ? { holder: machine?.machine ?? host } : {}) }
    })

  return { ...leases.last.seen, items }
}

/**
 * The machines, the endpoint and the leaders as they were last seen, whether that is stale or not.
 */
export const getTopology = (
  cluster: Cluster,
  facts: Facts,
): Pick<Snapshot, 'machines' | 'endpoint' | 'leases'> => {
  const { seen, sight: { endpoint } = {} } = facts.endpoint?.last ?? {}
  return {
    machines: cluster.machines.map((machine) => machineOf(machine, facts)),
    ...known({
      endpoint: seen &&
        endpoint && {
          ...seen,
          ready: endpoint.ready,
          ...known({ latencyMs: endpoint.latencyMs, reason: endpoint.error }),
        },
      leases: leadersOf(facts),
    }),
  }
}
