// Finds and removes "previous" machines: those that are still in the cluster, but are no longer in
// the cluster file or have another address there. A machine is "gone" if it is treated as
// permanently lost. A gate is a step that waits for health checks.

import { existsSync } from 'node:fs'
import { describeError } from '../../../base/describe-error.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { withReleasedVolumeLosses } from '../../../features/addons/operate/released-volumes.js'
import { warnOfEtcdCopies } from '../../../features/takeover/steps/etcd-copies.js'
import type { Machine } from '../../../machine/machine.js'
import { goneAfterMs, respondsEventually } from '../../../machine/responds.js'
import { isSshRefusal } from '../../../machine/ssh-errors.js'
import {
  type Cluster,
  getTopology,
  hasVirtualIp,
  type MachineSpec,
} from '../../../model/cluster.js'
import { toMachineName } from '../../../model/host-names.js'
import { problemError, throwIfProblems } from '../../../model/problem.js'
import {
  buildMachineRemovalStage,
  listChecksWithoutEndpoint,
  stayingChecks,
} from '../../../plan/machine-removal-phases.js'
import { selectGateChecks } from '../../../plan/phases.js'
import { withEditGuard } from '../../../steps/edits/replaced-machine.js'
import { buildLeaveWork, type LeavingMachines } from '../../../steps/leave.js'
import type { StepWork } from '../../../steps/step.js'
import { findNewBalancers } from '../../access/balancer-changes.js'
import { createTarget, type Target } from '../../access/cluster-target.js'
import { readClusterCADigests, readMachineOwner } from '../../access/ownership.js'
import type { Session } from '../../access/session.js'
import { createGateWork } from '../../change/check-steps.js'
import type { Contribution } from '../../change/contribution.js'
import { reportHostsNotInFile } from '../../change/guards/machines.js'
import { findPreviousHosts, isMachineInCluster } from '../../change/previous-hosts.js'
import { listUnfinishedSpecs, readApplied, readIntended } from '../../state/applied.js'
import { removeCluster } from './remove-cluster.js'

/** The machines that leave. One can appear several times, once for each host that it has had. */
export interface PreviousCluster {
  machines: MachineSpec[]
  /** The cluster before this change: the last applied one, or that of an unfinished first build. */
  before: Cluster
  /** The clusters of unfinished changes. */
  unfinished: Cluster[]
  /** Access to these machines. */
  target: Target
  responds: LeavingMachines['responds']
}

/**
 * Finds the machines that have to leave the cluster. `gone` names machines that no longer exist:
 * another host may have their address and refuse the login.
 */
export const findPreviousMachines = async (
  { cluster, state }: Target,
  gone: readonly string[] = [],
): Promise<PreviousCluster | undefined> => {
  const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
  const before = (applied ?? intended)?.cluster
  if (!before) return undefined

  const machines = findPreviousHosts(cluster, applied, intended)
  if (machines.length === 0) return undefined

  const target = createTarget({ ...before, machines }, state.providerName)
  return {
    machines,
    before,
    unfinished: listUnfinishedSpecs(intended),
    target,
    responds: createReachabilityCheck(target, gone),
  }
}

/**
 * Returns a function that tests whether a machine responds. A machine that timed out once counts as
 * gone for the rest of the command, so that all steps agree. The function throws
 * left-machine-refuses if a host refuses the login, since that may be the machine or another host
 * with its address.
 */
const createReachabilityCheck = (
  { provider, fleet }: Pick<Target, 'provider' | 'fleet'>,
  declaredGone: readonly string[],
): LeavingMachines['responds'] => {
  const unresponsiveMachines = new Set<string>()
  return async (name) => {
    if (unresponsiveMachines.has(name)) return false

    // Do not wait for a machine that is powered off.
    const withinMs = (await provider.isPoweredOff(toMachineName(name))) ? 0 : goneAfterMs
    const machine = fleet.machine(name)
    const responding = respondsEventually(machine, withinMs).catch((error: unknown) => {
      if (!isSshRefusal(error)) throw error

      const machineName = toMachineName(name)
      if (declaredGone.includes(machineName)) {
        discardError(error)
        return false
      }

      throw problemError(
        'left-machine-refuses',
        { address: machine.address, reason: describeError(error), name: machineName },
        { machine: name, cause: error },
      )
    })

    if (await responding) return true

    unresponsiveMachines.add(name)
    return false
  }
}

const toLeavingMachines = ({ machines, target, responds }: PreviousCluster): LeavingMachines => {
  const { provider, fleet } = target
  const getSpec = (name: string): MachineSpec =>
    machines.find((machine) => machine.name === name) as MachineSpec

  const { provisioner } = provider
  if (provisioner) {
    return {
      machines,
      fleet,
      responds,
      // A machine with another address is a new machine with the same name.
      hasClusterParts: (name) => provisioner.hasAddress(toMachineName(name), getSpec(name).address),
      remove: (name) => provisioner.remove(toMachineName(name)),
    }
  }

  return {
    machines,
    fleet,
    responds,
    hasClusterParts: async (name) => {
      if (!(await responds(name))) return false

      const [clusterCAs, owner] = await Promise.all([
        readClusterCADigests(target),
        readMachineOwner(fleet.machine(name)),
      ])
      return owner.caDigest !== undefined && clusterCAs.includes(owner.caDigest)
    },
    remove: async (name, ctx) => {
      await warnOfEtcdCopies(ctx, fleet.machine(name))
      await removeCluster(fleet.machine(name), await readClusterCADigests(target), ctx.signal)
    },
  }
}

/**
 * Throws machines-not-in-file if machines outside the file would keep the previous cluster running
 * beside a restored one, with the same keys and virtual IP. Machines that do not respond, or have
 * another purpose now, do not matter.
 */
export const requirePreviousMachinesGone = async (
  target: Target,
  declaredGone: readonly string[] = [],
): Promise<void> => {
  if (!existsSync(target.state.served)) return

  const previous = await findPreviousMachines(target, declaredGone)
  if (!previous) return

  const { hasClusterParts } = toLeavingMachines(previous)
  const isGone = async ({ name }: MachineSpec): Promise<boolean> =>
    !(await previous.responds(name)) || !(await hasClusterParts(name))

  const isMachineGone = await Promise.all(previous.machines.map(isGone)).finally(() =>
    previous.target.fleet.close(),
  )
  throwIfProblems(reportHostsNotInFile(previous.machines.filter((_, i) => !isMachineGone[i])))
}

/** Waits until the machines that stay can serve without those that leave. */
const createStayingGate = (
  session: Session,
  remainingCluster: Cluster,
  leaving: readonly MachineSpec[],
): StepWork => {
  const createGate = (checks: readonly string[]): StepWork =>
    createGateWork(session, selectGateChecks(remainingCluster, checks), remainingCluster)

  return {
    observe: createGate(stayingChecks).observe,
    run: async (ctx, machine) => {
      const response = await ctx.endpoint
        ?.readyz({ deadlineMs: 5000, fresh: true })
        .catch(fallBackTo(undefined))
      const mayRepairEndpoint = !response?.ready && hasVirtualIp(remainingCluster)

      const checks = mayRepairEndpoint ? listChecksWithoutEndpoint(leaving) : stayingChecks
      await createGate(checks).run(ctx, machine)
    },
  }
}

/** The phases that remove previous machines. */
export const removePreviousMachines = (
  session: Session,
  previous: PreviousCluster | undefined,
): Contribution => {
  if (!previous) return {}

  const { cluster } = session
  const leaving = toLeavingMachines(previous)
  const remainingCluster = {
    ...cluster,
    machines: cluster.machines.filter((machine) => isMachineInCluster(previous.before, machine)),
  }
  const gate = createStayingGate(session, remainingCluster, previous.machines)

  /**
   * The gate is skipped for machines that no longer serve, because removing them can be what
   * repairs the cluster.
   */
  const createRemovalGate = (names: readonly string[]): StepWork => ({
    ...gate,
    observe: async (ctx, machine) => {
      if (!(await ctx.inService())) return { state: 'done' }

      const memberships = await Promise.all(names.map(leaving.hasClusterParts))
      return memberships.includes(true) ? gate.observe(ctx, machine) : { state: 'done' }
    },
  })

  /**
   * In a lab, the machine that leaves runs under the name of its replacement. The replacement does
   * not exist yet, so no gate can wait for it.
   */
  const awaitsReplacement = async (name: string): Promise<boolean> => {
    const hosts = previous.machines.filter((machine) => toMachineName(machine.name) === name)
    const memberships = await Promise.all(hosts.map((host) => leaving.hasClusterParts(host.name)))
    return memberships.includes(true)
  }

  const findReplacedMachine = async (name: string): Promise<Machine | undefined> => {
    const hasReplacement = cluster.machines.some((machine) => machine.name === toMachineName(name))
    if (!hasReplacement) return undefined

    const isReachableMember =
      (await leaving.hasClusterParts(name)) && (await leaving.responds(name))
    return isReachableMember ? leaving.fleet.machine(name) : undefined
  }

  const work = buildLeaveWork({ ...leaving, running: [previous.before, ...previous.unfinished] })
  return {
    isRunning: async (name) =>
      !previous.target.provider.provisioner || !(await awaitsReplacement(name)),
    stages: [buildMachineRemovalStage(cluster, previous.machines)],
    work: {
      ...work,
      'leave/obstacles': withReleasedVolumeLosses(work['leave/obstacles'] as StepWork, leaving),
      'leave/stop': withEditGuard(work['leave/stop'] as StepWork, findReplacedMachine),
      'leave/gate': createRemovalGate(previous.machines.map((machine) => machine.name)),
      'leave/turn': {
        observe: (ctx, name) => createRemovalGate([name]).observe(ctx, name),
        run: gate.run,
      },
    },
  }
}

/**
 * If a change both adds and removes machines, returns a cluster with all of them. It is created
 * first, so that the new machines take over before others leave. The same applies if etcd or the
 * load balancers move to machines that stay. Undefined if nothing takes over, or if the machines to
 * be removed do not respond. Machines that only an unfinished change has added take over nothing,
 * and may be the reason why it failed.
 */
export const buildOverlapCluster = async (
  { cluster }: Target,
  { machines, before, unfinished, responds }: PreviousCluster,
): Promise<Cluster | undefined> => {
  const addsMachines = cluster.machines.some(
    (machine) =>
      !isMachineInCluster(before, machine) && !machines.some((old) => old.name === machine.name),
  )

  const conflictsWithFile = (old: MachineSpec): boolean =>
    cluster.machines.some(({ name, address }) => name === old.name || address === old.address)
  const candidates = machines.filter(
    (old) => isMachineInCluster(before, old) && !conflictsWithFile(old),
  )

  // An unfinished change may have moved etcd or the load balancers to machines that leave now.
  const previousClusters = [before, ...unfinished]
  const topology = getTopology(cluster)
  const movesEtcd = previousClusters.some((previous) => getTopology(previous) !== topology)
  const movesBalancers = findNewBalancers(previousClusters, cluster).some((balancer) =>
    isMachineInCluster(before, balancer),
  )

  const needsOverlap = addsMachines || movesEtcd || movesBalancers
  if (!needsOverlap || candidates.length === 0) return undefined

  const isReachable = await Promise.all(candidates.map(({ name }) => responds(name)))
  const keptMachines = candidates.filter((_, i) => isReachable[i])
  if (keptMachines.length === 0) return undefined

  const overlapCluster = { ...cluster, machines: [...cluster.machines, ...keptMachines] }
  if (topology === getTopology(overlapCluster) || topology === 'user-etcd') return overlapCluster

  return { ...overlapCluster, etcd: { usedFrom: topology } }
}

/**
 * Finds the previous machines that are not in the overlap cluster. They leave before the new
 * machines join, which may reuse their names or addresses.
 */
export const findMachinesLeavingEarly = (
  overlapCluster: Cluster,
  previous: PreviousCluster,
): PreviousCluster | undefined => {
  const machines = previous.machines.filter(
    (machine) => !isMachineInCluster(overlapCluster, machine),
  )
  return machines.length > 0 ? { ...previous, machines } : undefined
}
