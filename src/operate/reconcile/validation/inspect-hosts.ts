// Runs the preflight checks (src/preflight) on hosts that are about to join a cluster. A "member"
// is a host that already belongs to it, and "leftovers" are files from an earlier installation.

import { describeError } from '../../../base/describe-error.js'
import { fallBackTo } from '../../../base/trace.js'
import { readDataClusterId } from '../../../etcd/cluster-id.js'
import { readTakeover } from '../../../features/takeover/operate/record.js'
import {
  type Cluster,
  etcdMachines,
  isSameMachine,
  type MachineSpec,
} from '../../../model/cluster.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { HostFacts } from '../../../preflight/facts.js'
import { gatherPreflightFacts } from '../../../preflight/gather.js'
import { hasRepairedNft } from '../../../preflight/kube-proxy-image.js'
import { inspectNetwork } from '../../../preflight/network/inspect.js'
import { planScope, type Situation } from '../../../preflight/network/scope.js'
import { inspectQueues } from '../../../preflight/queue.js'
import type { Hosts } from '../../../preflight/rules/cross-host.js'
import { crossHostRules, rules } from '../../../preflight/rules.js'
import { etcdDataDir } from '../../../render/etcd.js'
import type { Target } from '../../access/cluster-target.js'
import { getOwnedHosts, readClusterCADigests } from '../../access/ownership.js'
import type { ChangeContext } from '../../change/context.js'
import { runAsStage } from '../../change/stages.js'
import type { ApplyOptions, PlanOptions } from '../../options.js'
import { readPossibleSpecs } from '../../state/applied.js'
import { listPackagedBinaries } from '../install/packages.js'

/** The preflight result for one host. A `member` is in the cluster already, and not inspected. */
export interface HostResult {
  machine: string
  address: string
  status: 'ready' | 'not-ready' | 'unreachable' | 'member'
  facts?: HostFacts
}

interface InspectOptions extends Pick<PlanOptions, 'allowUntestedOs' | 'signal'> {
  source?: ApplyOptions['source']
  hasForeignHosts?: boolean
  isRestore?: boolean
}

const toHostProblem = (error: unknown, machine: string, address: string): Problem => {
  if (error instanceof ProblemError) return { ...error.problem, machine }
  return problem('machine-unreachable', { address, reason: describeError(error) }, { machine })
}

const etcdMemberDir = `${etcdDataDir}/member`

/**
 * Removes this cluster's own etcd data from the leftovers found on hosts. If only the operating
 * system of a control plane was reinstalled, its etcd member resumes with the data on the other
 * disk (steps/etcd.ts).
 */
const acceptOwnEtcdData = async (
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  facts: Map<string, HostFacts>,
  members: ReadonlySet<string>,
) => {
  const hostsWithData = [...facts].filter(([, { leftovers }]) => leftovers.includes(etcdMemberDir))
  const member = etcdMachines(cluster).find(({ name }) => members.has(name))
  if (hostsWithData.length === 0 || !member) return

  const readClusterId = (name: string): Promise<string | undefined> =>
    readDataClusterId(fleet.machine(name)).catch(fallBackTo(undefined))

  const clusterId = await readClusterId(member.name)
  if (clusterId === undefined) return

  for (const [name, hostFacts] of hostsWithData) {
    if ((await readClusterId(name)) !== clusterId) continue

    const leftovers = hostFacts.leftovers.filter((path) => path !== etcdMemberDir)
    facts.set(name, { ...hostFacts, leftovers })
  }
}

/** Evaluates the rules for each host, in the order of the file, and then the rules across hosts. */
const evaluateRules = (
  cluster: Cluster,
  facts: ReadonlyMap<string, HostFacts>,
  { failures, largestPacket }: Pick<Hosts, 'failures' | 'largestPacket'>,
  allowUntestedOs: boolean,
): Problem[] => {
  const problems: Problem[] = []
  const orderedFacts = new Map<string, HostFacts>()

  for (const machine of cluster.machines) {
    const hostFacts = facts.get(machine.name)
    if (!hostFacts) continue

    orderedFacts.set(machine.name, hostFacts)
    problems.push(
      ...rules.flatMap((rule) => rule({ cluster, machine, facts: hostFacts, allowUntestedOs })),
    )
  }

  problems.push(
    ...crossHostRules.flatMap((rule) =>
      rule({ cluster, facts: orderedFacts, failures, largestPacket }),
    ),
  )
  return problems
}

/** Finds out where kube-proxy comes from only if that matters, because it can take seconds. */
const omitHarmlessSets = async (
  cluster: Cluster,
  problems: Problem[],
  { source = 'auto', signal }: InspectOptions,
): Promise<Problem[]> => {
  const others = problems.filter(({ code }) => code !== problemCodes['nft-sets-crash-kube-proxy'])
  if (others.length === problems.length) return problems

  return (await hasRepairedNft(cluster, source, signal)) ? others : problems
}

/**
 * Runs the preflight checks on all hosts in parallel, except for the cluster's own or adopted
 * members and the `skipped` hosts. Changes nothing.
 */
export const inspectHosts = async (
  { cluster, fleet, state }: Omit<Target, 'provider'>,
  ownedHosts: ReadonlySet<string>,
  inspectOptions: InspectOptions,
  skipped: readonly string[] = [],
): Promise<{ hosts: HostResult[]; problems: Problem[]; refusedHosts: Set<string> }> => {
  const { allowUntestedOs = false, hasForeignHosts, isRestore, signal } = inspectOptions
  const takeover = await readTakeover(state)
  const adoptedMachines = (takeover?.machines ?? []).filter((adopted) =>
    cluster.machines.some((machine) => isSameMachine(adopted, machine)),
  )
  const members = new Set([...ownedHosts, ...adoptedMachines.map(({ name }) => name)])
  const isNewCluster = members.size === 0

  const facts = new Map<string, HostFacts>()
  const unreachable = new Map<string, Problem>()

  const gatherFacts = async (spec: MachineSpec): Promise<void> => {
    try {
      const machine = fleet.machine(spec.name)
      const options = { isNew: isNewCluster, signal, programs: listPackagedBinaries(cluster, spec) }
      facts.set(spec.name, await gatherPreflightFacts(cluster, spec, machine, options))
    } catch (error) {
      signal.throwIfAborted()
      unreachable.set(spec.name, toHostProblem(error, spec.name, spec.address))
    }
  }

  const newHosts = cluster.machines.filter(
    ({ name }) => !members.has(name) && !skipped.includes(name),
  )
  await Promise.all(newHosts.map(gatherFacts))

  // A member may have responded too slowly to be identified earlier, so recognise it by its CA now.
  const clusterCAs = await readClusterCADigests({ state })
  for (const [name, { owner }] of facts) {
    if (owner && clusterCAs.includes(owner.authority)) {
      members.add(name)
      facts.delete(name)
    }
  }

  await acceptOwnEtcdData({ cluster, fleet }, facts, members)

  // A cluster that is restored or taken over has run with the network of its file.
  const recorded = await readPossibleSpecs(state)
  const hasRunBefore = isRestore || (takeover !== undefined && recorded.length === 0)
  const situation: Situation = {
    cluster,
    running: hasRunBefore ? [...recorded, cluster] : recorded,
    newHosts: new Set(facts.keys()),
    members,
    hasForeignHosts: hasForeignHosts || [...facts.values()].some(({ owner }) => owner),
  }

  const network = await inspectNetwork(situation, fleet, facts, signal)
  const hostProblems = evaluateRules(cluster, facts, network, allowUntestedOs)
  const problems = [
    ...unreachable.values(),
    ...(await omitHarmlessSets(cluster, hostProblems, inspectOptions)),
    ...network.problems,
  ]

  const errors = problems.filter(({ severity }) => severity === 'error')
  const refusedHosts = new Set([
    ...errors.flatMap(({ machine }) => machine ?? []),
    ...network.refusedHosts,
  ])

  const getStatus = (name: string): HostResult['status'] => {
    if (members.has(name)) return 'member'
    if (unreachable.has(name)) return 'unreachable'

    return refusedHosts.has(name) ? 'not-ready' : 'ready'
  }

  const hosts = cluster.machines.map(({ name, address }) => {
    const hostFacts = facts.get(name)
    return {
      machine: name,
      address,
      status: getStatus(name),
      ...(hostFacts ? { facts: hostFacts } : {}),
    }
  })

  return { hosts, problems, refusedHosts }
}

/**
 * Inspects new hosts, and the network of all hosts if the file asks more of it than before.
 * Emits warnings, and returns the errors. A running cluster can be changed while one of its hosts
 * is down, so that host is skipped: if it responds later as a new host, nothing may be installed on
 * it (steps/machines.ts).
 */
export const validateNewHosts = async ({
  target,
  options,
  baseline,
}: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  const { cluster } = target
  const { machines } = cluster
  const members = getOwnedHosts(baseline)
  const unreachableHosts = members.size > 0 ? [...baseline.connectionErrors.keys()] : []

  if (target.provider.provisioner) return []

  const areAllKnown = machines.every(
    ({ name }) => members.has(name) || unreachableHosts.includes(name),
  )
  const situation: Situation = { cluster, running: baseline.files, newHosts: new Set(), members }
  if (areAllKnown && !planScope(situation)) return []

  const isRestore = baseline.intent.kind === 'restore'
  const { problems, refusedHosts } = await runAsStage(options.emit, 'preflight', 'Hosts', () =>
    inspectHosts(target, members, { ...options, isRestore }, unreachableHosts),
  )
  for (const warning of problems.filter(({ severity }) => severity === 'warning')) {
    options.emit({ type: 'warned', problem: warning })
  }

  const errors = problems.filter(({ severity }) => severity === 'error')
  if (errors.length === 0) return []

  return [
    ...errors,
    problem('hosts-not-ready', { failed: refusedHosts.size, total: machines.length }),
  ]
}

/**
 * Checks kernel support for the packet queues of the NetworkPolicy add-on: on new nodes, or on all
 * nodes if this change enables the add-on.
 */
export const validateQueues = ({
  target,
  baseline,
}: ChangeContext<PlanOptions>): Promise<Problem[]> => {
  const enforcingNodes =
    baseline.applied?.cluster.addons?.networkPolicies === true ? getOwnedHosts(baseline) : []
  return inspectQueues(target, [...enforcingNodes, ...baseline.connectionErrors.keys()])
}
