import type { Clock } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import { until } from '../../base/until.js'
import { confirmCluster } from '../../check/run-checks.js'
import { parseVersion } from '../../config/versions.js'
import {
  balancers,
  type Cluster,
  entriesOf,
  type MachineSpec,
  sameEntry,
  sameMachine,
  withoutMachines,
} from '../../model/cluster.js'
import type { Connections } from '../../observe/connections.js'
import { holdsEntry } from '../../observe/machine-facts.js'
import { nodeFactsOf } from '../../observe/objects.js'
import { oneByOne } from '../../plan/phases.js'
import type { Serving } from '../../plan/rollout.js'
import type { Session } from '../access/session.js'
import { begunClusters, readApplied, readIntended } from '../state/applied.js'
import { observing } from './claims-work.js'
import { versionsIn } from './versions.js'

const queryTimeoutMs = 3000

/** Which checks about pods hold now. None if this computer has no keys for the cluster. */
const podChecks = async (session: Session): Promise<string[]> => {
  if (!session.connections) return []

  const cluster = withoutMachines(session.cluster, session.excused?.workers ?? [])
  const results = await confirmCluster({
    ...(await observing(session)),
    cluster,
    only: oneByOne.podGate,
  })

  return results.flatMap((result) => (result.verdict === 'True' ? [result.id] : []))
}

/**
 * The endpoint is unchanged if clients already reach the API at the same address through the same
 * machines.
 */
const isServed = (applied: Cluster, desired: Cluster): boolean => {
  const shape = (c: Cluster): string =>
    JSON.stringify([c.balancer, balancers(c).map((balancer) => balancer.address)])

  return (
    shape(applied) === shape(desired) &&
    entriesOf(applied).some((entry) => sameEntry(entry, desired.endpoint))
  )
}

/** Machines of the running cluster that get or lose their etcd member. */
const movedMembers = (applied: Cluster | undefined, desired: Cluster): string[] =>
  desired.machines.flatMap((machine) => {
    const before = applied?.machines.find((candidate) => sameMachine(candidate, machine))
    return before && before.roles.includes('etcd') !== machine.roles.includes('etcd')
      ? [machine.name]
      : []
  })

const removesEntry = (applied: Cluster | undefined, desired: Cluster): boolean =>
  applied !== undefined &&
  entriesOf(applied).some((entry) => !entriesOf(desired).some((other) => sameEntry(entry, other)))

/** Number of minor versions by which a change raises a kubelet. */
const minorSteps = (kubelet: string, desired: string): number =>
  parseVersion(desired).minor - parseVersion(kubelet || desired).minor

/**
 * Whether nodes change before the machines that provide the API. A kubelet must not be newer than
 * an API server. If that does not decide, nodes stop using an address before the balancers remove
 * it.
 */
export const nodesFirst = (
  kubelets: readonly string[],
  desired: string,
  removesAddress: boolean,
): boolean => {
  const steps = kubelets.map((version) => minorSteps(version, desired))
  return steps.some((step) => step < 0) || (removesAddress && !steps.some((step) => step > 0))
}

/**
 * Whether the change of a machine whose node does not serve may be its repair, and comes first. A
 * machine without an API server that gets a newer kubelet waits for the API servers like the
 * others.
 */
export const mayRepair = ({ roles }: MachineSpec, kubelet: string, desired: string): boolean =>
  roles.includes('control-plane') || minorSteps(kubelet, desired) <= 0

/**
 * Longer than an election. A machine that misses one question, or has no leader for a moment, needs
 * no repair.
 */
const patience = { everyMs: 1000, withinMs: 5000, passing: () => true }

/**
 * Those of the given machines whose API server or etcd member does not serve, and the one with the
 * etcd leader.
 */
export const observeApi = async (
  { apiServers, etcd }: Pick<Connections, 'apiServers' | 'etcd'>,
  machines: ReadonlySet<string>,
  clock?: Clock,
): Promise<{ impaired: Set<string>; leads: Set<string> }> => {
  const impaired = new Set<string>()
  const leads = new Set<string>()
  const call = { deadlineMs: queryTimeoutMs }
  const eventually = <T>(look: () => Promise<T | undefined>): Promise<T | undefined> =>
    until<T | undefined>({ ...patience, clock }, look, () => undefined)

  await Promise.all([
    ...[...apiServers].map(async ([machine, client]) => {
      if (!machines.has(machine)) return
      if (!(await eventually(async () => (await client.readyz(call)).ready || undefined))) {
        impaired.add(machine)
      }
    }),
    ...etcd.map(async ({ machine, client }) => {
      if (!machines.has(machine)) return

      const status = await eventually(async () => {
        const seen = await client.status(call)
        return seen.leaderId === '0' ? undefined : seen
      })
      if (!status) impaired.add(machine)
      else if (status.leaderId === status.memberId) leads.add(machine)
    }),
  ])

  return { impaired, leads }
}

/**
 * Observes the machines that a change interrupts: which of them serve, and which have the etcd
 * leader or the virtual IP.
 */
export const servingOf = async (
  session: Session,
  interrupted: ReadonlySet<string>,
): Promise<Omit<Serving, 'interrupts'>> => {
  const { cluster, connections, ctx } = session
  const call = { deadlineMs: queryTimeoutMs }
  const { impaired, leads } = await observeApi(
    connections ?? { apiServers: new Map(), etcd: [] },
    interrupted,
  )

  await Promise.all(
    balancers(cluster).map(async ({ name }) => {
      if (!interrupted.has(name)) return
      const seen = await ctx.facts(name).catch(fallBackTo(undefined))
      if (seen && holdsEntry(cluster, seen)) leads.add(name)
    }),
  )

  const seen = await Promise.all(
    [...interrupted].map((name) => ctx.facts(name).catch(fallBackTo(undefined))),
  )
  const notReady = await connections?.anyServer
    .ask((client) => client.list('/api/v1/nodes', call))
    .then(({ items }) => items.map(nodeFactsOf).flatMap((one) => (one.ready ? [] : [one.name])))
    .catch(fallBackTo<string[]>([]))
  const idle = new Set(
    [...interrupted].filter((name, i) => !seen[i]?.reachable || notReady?.includes(name)),
  )

  const kubelets = new Map(
    [...interrupted].map((name, i) => [name, seen[i]?.versions.kubelet ?? '']),
  )

  const isRepaired = (machine: MachineSpec): boolean =>
    impaired.has(machine.name) ||
    (idle.has(machine.name) &&
      mayRepair(machine, kubelets.get(machine.name) ?? '', cluster.kubernetesVersion))

  const [applied, intended, holds] = await Promise.all([
    readApplied(session.state),
    readIntended(session.state),
    podChecks(session),
  ])

  const version = versionsIn({ cluster, applied, intended })
  // The node of a machine with a new host serves now, but returns only after the API servers have
  // their new version.
  const hasMoved = cluster.machines.some((machine) =>
    applied?.cluster.machines.some(
      (old) => old.name === machine.name && !sameMachine(old, machine),
    ),
  )

  return {
    holds: version && hasMoved ? [] : holds,
    impaired: cluster.machines.filter(isRepaired).map((machine) => machine.name),
    leads: [...leads],
    nodesFirst: nodesFirst(
      [...kubelets.values()],
      cluster.kubernetesVersion,
      removesEntry(applied?.cluster, cluster),
    ),
    ...(version ? { versionChange: version.back ? 'downgrade' : 'upgrade' } : {}),
    // An adopted node gets its own proxy only in its turn.
    newEntry:
      applied === undefined ||
      (cluster.balancer === 'node-local' && Boolean(ctx.adopted?.machines.size)) ||
      !isServed(applied.cluster, cluster) ||
      begunClusters(intended).some(({ balancer }) => balancer !== cluster.balancer),
    movedMembers: movedMembers(applied?.cluster, cluster),
  }
}
