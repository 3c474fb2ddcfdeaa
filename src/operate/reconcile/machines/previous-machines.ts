import { existsSync } from 'node:fs'
import { describeError } from '../../../base/reason.js'
import { discardError } from '../../../base/trace.js'
import { warnOfEtcdCopies } from '../../../features/takeover/steps/etcd-copies.js'
import type { Machine } from '../../../machine/machine.js'
import { goneAfterMs, respondsEventually } from '../../../machine/responds.js'
import { isRefusal } from '../../../machine/ssh-errors.js'
import { type Cluster, getTopology, type MachineSpec } from '../../../model/cluster.js'
import { machineOfHost } from '../../../model/host-names.js'
import { problemError, requireNone } from '../../../model/problem.js'
import { leaveStage, stayingChecks } from '../../../plan/machine-removal-phases.js'
import { gateOf } from '../../../plan/phases.js'
import { guardingEdits } from '../../../steps/edits/replaced-machine.js'
import { type Leaving, leaveWork } from '../../../steps/leave.js'
import type { StepWork } from '../../../steps/step.js'
import { newBalancers } from '../../access/former-balancers.js'
import { ownCAs, ownerOf } from '../../access/ownership.js'
import { type Target, targetOf } from '../../access/place.js'
import type { Session } from '../../access/session.js'
import { gateWork } from '../../change/claims-work.js'
import type { Contribution } from '../../change/contribution.js'
import { isIn, previousHosts } from '../../change/former-hosts.js'
import { notInFile } from '../../change/guards/machines.js'
import { begunClusters, readApplied, readIntended } from '../../state/applied.js'
import { removeCluster } from './remove-cluster.js'

/**
 * Machines that are in the cluster, but not in the new file, or have another address there. Several
 * can be hosts of one machine.
 */
export interface PreviousCluster {
  machines: MachineSpec[]
  /**
   * The cluster before this change: the last applied one. If the first build was not completed, its
   * file.
   */
  before: Cluster
  /** The clusters of unfinished changes. */
  begun: Cluster[]
  /** Access to these machines. */
  target: Target
  responds: Leaving['responds']
}

/**
 * `gone`: machines that no longer exist. Another host may have their address and refuse the login.
 */
export const previousMachines = async (
  { cluster, state }: Target,
  gone: readonly string[] = [],
): Promise<PreviousCluster | undefined> => {
  const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
  const before = (applied ?? intended)?.cluster
  if (!before) return undefined

  const machines = previousHosts(cluster, applied, intended)
  if (machines.length === 0) return undefined

  const target = targetOf({ ...before, machines }, state.place)
  return {
    machines,
    before,
    begun: begunClusters(intended),
    target,
    responds: presenceOf(target, gone),
  }
}

/**
 * A machine that did not respond for this time stays gone for the rest of the command, so that all
 * steps agree. Throws left-machine-refuses if a host refuses the login: it can be the machine, or
 * another one with its address.
 */
const presenceOf = (
  { provider, fleet }: Pick<Target, 'provider' | 'fleet'>,
  declared: readonly string[],
): Leaving['responds'] => {
  const gone = new Set<string>()
  return async (name) => {
    if (gone.has(name)) return false

    // A machine that is powered off needs no time to respond.
    const withinMs = (await provider.isPoweredOff(machineOfHost(name))) ? 0 : goneAfterMs
    const machine = fleet.machine(name)
    const responding = respondsEventually(machine, withinMs).catch((error: unknown) => {
      if (!isRefusal(error)) throw error

      const own = machineOfHost(name)
      if (declared.includes(own)) {
        discardError(error)
        return false
      }

      throw problemError(
        'left-machine-refuses',
        { address: machine.address, reason: describeError(error), name: own },
        { machine: name, cause: error },
      )
    })

    if (await responding) return true

    gone.add(name)
    return false
  }
}

const leavingOf = ({ machines, target, responds }: PreviousCluster): Leaving => {
  const { provider, fleet } = target
  const specOf = (name: string): MachineSpec =>
    machines.find((machine) => machine.name === name) as MachineSpec

  const { provisioner } = provider
  if (provisioner) {
    return {
      machines,
      fleet,
      responds,
      // A machine with another address is a new machine with the same name.
      isPart: (name) => provisioner.hasAddress(machineOfHost(name), specOf(name).address),
      remove: (name) => provisioner.remove(machineOfHost(name)),
    }
  }

  return {
    machines,
    fleet,
    responds,
    isPart: async (name) => {
      if (!(await responds(name))) return false
      const [own, owner] = await Promise.all([ownCAs(target), ownerOf(fleet.machine(name))])
      return owner.authority !== undefined && own.includes(owner.authority)
    },
    remove: async (name, ctx) => {
      await warnOfEtcdCopies(ctx, fleet.machine(name))
      await removeCluster(fleet.machine(name), await ownCAs(target))
    },
  }
}

/**
 * Throws machines-not-in-file if machines outside the file would continue the previous cluster
 * beside a restored one, with the same keys and virtual IP. Machines that do not respond, or have
 * another purpose now, do not matter.
 */
export const requireOthersGone = async (
  target: Target,
  declared: readonly string[] = [],
): Promise<void> => {
  const previous = existsSync(target.state.served)
    ? await previousMachines(target, declared)
    : undefined
  if (!previous) return

  const { isPart } = leavingOf(previous)
  const isGone = async ({ name }: MachineSpec): Promise<boolean> =>
    !(await previous.responds(name)) || !(await isPart(name))

  const gone = await Promise.all(previous.machines.map(isGone)).finally(() =>
    previous.target.fleet.close(),
  )
  requireNone(notInFile(previous.machines.filter((_, i) => !gone[i])))
}

/** The phases that remove previous machines. */
export const removedMachines = (
  session: Session,
  previous: PreviousCluster | undefined,
): Contribution => {
  if (!previous) return {}

  const { cluster } = session
  const leaving = leavingOf(previous)
  const staying = {
    ...cluster,
    machines: cluster.machines.filter((machine) => isIn(previous.before, machine)),
  }
  const gate = gateWork(session, gateOf(staying, stayingChecks), staying)

  /**
   * Removing machines that do not serve any more can repair the cluster, so it does not wait for
   * the others.
   */
  const gateBefore = (names: readonly string[]): StepWork => ({
    ...gate,
    observe: async (ctx, machine) => {
      const serving =
        (await ctx.inService()) && (await Promise.all(names.map(leaving.isPart))).includes(true)
      return serving ? gate.observe(ctx, machine) : { state: 'done' }
    },
  })

  /**
   * In a lab, the machine that leaves runs under the name of its replacement. That one does not
   * exist yet, so no gate can wait for it.
   */
  const awaitsReplacement = async (name: string): Promise<boolean> => {
    const hosts = previous.machines.filter((machine) => machineOfHost(machine.name) === name)
    return (await Promise.all(hosts.map((host) => leaving.isPart(host.name)))).includes(true)
  }

  const replaced = async (name: string): Promise<Machine | undefined> =>
    cluster.machines.some((machine) => machine.name === machineOfHost(name)) &&
    (await leaving.isPart(name)) &&
    (await leaving.responds(name))
      ? leaving.fleet.machine(name)
      : undefined

  const work = leaveWork({ ...leaving, running: [previous.before, ...previous.begun] })
  return {
    isRunning: async (name) =>
      !previous.target.provider.provisioner || !(await awaitsReplacement(name)),
    stages: [leaveStage(cluster, previous.machines)],
    work: {
      ...work,
      'leave/stop': guardingEdits(work['leave/stop'] as StepWork, replaced),
      'leave/gate': gateBefore(previous.machines.map((machine) => machine.name)),
      'leave/turn': {
        observe: (ctx, name) => gateBefore([name]).observe(ctx, name),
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
export const clusterWithBoth = async (
  { cluster }: Target,
  { machines, before, begun, responds }: PreviousCluster,
): Promise<Cluster | undefined> => {
  const isNew = cluster.machines.some(
    (machine) => !isIn(before, machine) && !machines.some((old) => old.name === machine.name),
  )

  const kept = machines.filter(
    (old) =>
      isIn(before, old) &&
      !cluster.machines.some(
        (machine) => machine.name === old.name || machine.address === old.address,
      ),
  )

  const topology = getTopology(cluster)
  // An unfinished change may have moved them to machines that leave now.
  const states = [before, ...begun]
  const isMove = states.some((state) => getTopology(state) !== topology)
  const joinsEntry = newBalancers(states, cluster).some((balancer) => isIn(before, balancer))
  if (!(isNew || isMove || joinsEntry) || kept.length === 0) return undefined

  const responding = await Promise.all(kept.map((one) => responds(one.name)))
  const extra = kept.filter((_, i) => responding[i])
  if (extra.length === 0) return undefined

  const both = { ...cluster, machines: [...cluster.machines, ...extra] }
  return topology === getTopology(both) || topology === 'user-etcd'
    ? both
    : { ...both, etcd: { usedFrom: topology } }
}

/**
 * Those that are not in the cluster with both either. They leave before the new machines join,
 * which may have their names or addresses.
 */
export const leavingBefore = (
  both: Cluster,
  previous: PreviousCluster,
): PreviousCluster | undefined => {
  const machines = previous.machines.filter((machine) => !isIn(both, machine))
  return machines.length > 0 ? { ...previous, machines } : undefined
}
