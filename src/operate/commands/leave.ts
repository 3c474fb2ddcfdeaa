// `quorate leave` uninstalls a whole cluster from existing hosts. A host's owner is the cluster
// that it belongs to, identified by the digest of that cluster's CA.

import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { discardError } from '../../base/trace.js'
import { queryApiServer } from '../../drain/access.js'
import { listHostedClusters, removeHosted } from '../../features/hosted/operate/remove.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { type Cluster, getAdoptAddress } from '../../model/cluster.js'
import { withUniqueHostNames } from '../../model/host-names.js'
import type { Plan } from '../../model/plan.js'
import { combineErrors, type ProblemError, problem, problemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import { removalStages } from '../../plan/cluster-removal-phases.js'
import type { StepStatus } from '../../steps/step.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findTarget } from '../access/find-target.js'
import {
  readClusterCADigests,
  readMachineOwner,
  readOwnerIfReachable,
} from '../access/ownership.js'
import type { Session } from '../access/session.js'
import type { ChangeContext } from '../change/context.js'
import { planTree, runTree, type StepTree } from '../change/engine.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { findPreviousMachines } from '../reconcile/machines/previous-machines.js'
import {
  countContainersToRestart,
  listLocalVolumes,
  removeCluster,
} from '../reconcile/machines/remove-cluster.js'

export interface LeavePlan {
  cluster: Cluster
  hosts: {
    machine: string
    address: string
    status: 'member' | 'not a member' | 'of another cluster' | 'unreachable'
    /** Number of Docker containers that have to restart. */
    restarts: number
    /** Directories of local volumes, which stay on the host. */
    volumes: string[]
  }[]
}

export interface LeaveResult {
  cluster: Cluster
  /** Hosts on which something was removed. */
  removed: string[]
  ms: number
}

/**
 * Always uses the existing hosts, even if there is a lab with the same name. Includes hosts that
 * are in the cluster, but not in the file: when the keys are deleted, nothing could remove them any
 * more.
 */
const findRemovalTarget = async (
  file: string,
  { emit }: Pick<CommandOptions, 'emit'>,
): Promise<Target> => {
  const target = await findTarget(file, emit, 'hosts')
  const { cluster } = target
  const previous = await findPreviousMachines(target)
  await previous?.target.fleet.close()

  const addressesInFile = new Set(cluster.machines.map(({ address }) => address))
  const unlistedHosts =
    previous?.machines.filter(({ address }) => !addressesInFile.has(address)) ?? []
  if (unlistedHosts.length === 0) return target

  const machines = withUniqueHostNames([...cluster.machines, ...unlistedHosts])
  return createTarget({ ...cluster, machines }, 'hosts')
}

/** Returns the hosts that `leave` would change. Changes nothing. */
export const planLeave = async (file: string, options: CommandOptions): Promise<LeavePlan> => {
  const target = await findRemovalTarget(file, options)
  const { cluster, fleet } = target
  try {
    const caDigests = await readClusterCADigests(target)

    const getHostStatus = async (name: string): Promise<LeavePlan['hosts'][number]['status']> => {
      const owner = await readOwnerIfReachable(fleet.machine(name))
      if (!owner) return 'unreachable'
      if (!owner.caDigest) return 'not a member'
      return caDigests.length === 0 || caDigests.includes(owner.caDigest)
        ? 'member'
        : 'of another cluster'
    }

    const hosts = cluster.machines.map(async ({ name, address }) => {
      const status = await getHostStatus(name)
      return {
        machine: name,
        address,
        status,
        restarts: status === 'member' ? await countContainersToRestart(fleet.machine(name)) : 0,
        volumes: status === 'member' ? await listLocalVolumes(fleet.machine(name)) : [],
      }
    })

    return { cluster, hosts: await Promise.all(hosts) }
  } finally {
    await fleet.close()
  }
}

/**
 * Throws if the cluster runs control planes of other clusters. Skips this check if the cluster does
 * not respond.
 */
const requireNoHostedClusters = async ({ cluster, ctx }: Session): Promise<void> => {
  if (!(await ctx.api(3000))) return

  const guests = await queryApiServer(ctx, listHostedClusters)
  if (guests.length > 0) {
    throw problemError('hosts-have-hosted-clusters', {
      cluster: cluster.name,
      guests: guests.join(', '),
    })
  }
}

/**
 * Returns the digests of the cluster's CA. Throws cluster-not-known-here if they are missing, but a
 * host belongs to a cluster.
 */
const requireCAs = async (target: Target): Promise<string[]> => {
  const { cluster, fleet } = target
  const caDigests = await readClusterCADigests(target)
  if (caDigests.length > 0) return caDigests

  const owners = await Promise.all(
    cluster.machines.map(({ name }) => readOwnerIfReachable(fleet.machine(name))),
  )
  const members = cluster.machines.filter((_, i) => owners[i]?.caDigest).map(({ name }) => name)
  if (members.length === 0) return []

  throw problemError('cluster-not-known-here', {
    cluster: cluster.name,
    address: getAdoptAddress(cluster, members),
  })
}

/**
 * The only paths that exist on every host of a cluster. /var/lib/quorate itself is no marker,
 * because it can also contain an operator's state.
 */
const markerPaths = ['/etc/quorate', '/var/lib/quorate/before']

/** Whether the cluster still has to be removed from a host. */
const observeHost = async (
  fleet: Target['fleet'],
  name: string,
  caDigests: readonly string[],
  lostHosts: readonly string[],
): Promise<StepStatus> => {
  const machine = fleet.machine(name)
  const owner = await readMachineOwner(machine).catch((error: unknown) => {
    if (!lostHosts.includes(name)) throw error
    discardError(error)
  })
  if (!owner) return { state: 'done' }

  if (owner.caDigest && !caDigests.includes(owner.caDigest)) {
    const other = owner.name ?? 'another cluster'
    return {
      state: 'blocked',
      problem: problem('machine-of-another-cluster', { other }, { machine: name }),
    }
  }

  const testNoMarkers = markerPaths.map((path) => `[ ! -e ${path} ]`).join(' && ')
  const { exit } = await machine.sh(testNoMarkers, { allowFailure: true })
  if (exit === 0) return { state: 'done' }

  return { state: 'todo', reason: 'the host belongs to the cluster' }
}

/** The work for the phases in plan/cluster-removal-phases.ts. */
const buildRemovalTree = (
  { cluster, fleet, state }: Target,
  caDigests: readonly string[],
  lostHosts: readonly string[],
): StepTree => ({
  stages: removalStages,
  work: {
    'removal/hosted': {
      observe: async () => ({
        state: 'todo',
        reason: `runs as pods of ${cluster.hosted?.host.name}`,
      }),
      run: async ({ emit }) =>
        removeHosted(cluster.name, emit, {
          place: 'hosts',
          ...(cluster.hosted ? { host: cluster.hosted.host } : {}),
        }),
    },
    'removal/host': {
      observe: (_, name) => observeHost(fleet, name, caDigests, lostHosts),
      run: async (ctx, name) => removeCluster(fleet.machine(name), caDigests, ctx.signal),
    },
    'removal/keys': {
      observe: async () =>
        existsSync(state.dir) ? { state: 'todo', reason: 'no host needs them' } : { state: 'done' },
      run: async () => rm(state.dir, { recursive: true, force: true }),
    },
  },
})

/** Replaces the number of failed steps by the names of their hosts. */
const withFailedHosts = (error: unknown, cluster: string): unknown => {
  if (!(error instanceof AggregateError)) return error

  const causes = (error.errors as ProblemError[]).filter(
    (cause) => cause.problem.code !== problemCodes['steps-failed'],
  )
  const hosts = [...new Set(causes.flatMap((cause) => cause.problem.machine ?? []))]
  if (hosts.length === 0) return error

  return combineErrors([
    ...causes,
    problemError('hosts-not-left', { hosts: hosts.join(', '), gone: hosts.join(','), cluster }),
  ])
}

export interface LeaveOptions extends ChangeOptions {
  /** The name that the user typed. */
  confirm?: string
  /** Hosts that will never start again. They are skipped if they do not respond. */
  gone?: readonly string[]
}

/**
 * Removes a cluster from its hosts, except for the data of volumes, and restores their previous
 * state. Throws hosts-not-left if hosts do not respond; then run it again when they do. Also throws
 * unknown-machine, name-not-confirmed, cluster-locked and cluster-not-known-here.
 */
export const leave = async (
  file: string,
  { confirm, gone: lostHosts = [], ...options }: LeaveOptions,
): Promise<LeaveResult> => {
  const startedMs = performance.now()
  const target = await findRemovalTarget(file, options)
  const { cluster } = target
  for (const name of lostHosts) getMachineByName(cluster.machines, name)

  const validateAndBuildTree = async (context: ChangeContext): Promise<StepTree> => {
    const caDigests = await requireCAs(target)
    await requireNoHostedClusters(await context.session())
    return buildRemovalTree(target, caDigests, lostHosts)
  }

  let tree: Promise<StepTree> | undefined

  const getTree = (context: ChangeContext): Promise<StepTree> => {
    tree ??= validateAndBuildTree(context)
    return tree
  }

  const plan = async (context: ChangeContext): Promise<Plan> =>
    planTree(await context.session(), await getTree(context))

  const run = async (context: ChangeContext, acceptedPlan: Plan | undefined): Promise<string[]> => {
    const session = await context.session()
    const removalTree = await getTree(context)
    const { results } = await runTree(session, removalTree, acceptedPlan).catch(
      (error: unknown) => {
        throw withFailedHosts(error, cluster.name)
      },
    )

    const wasRemoved = (name: string): boolean =>
      results.some(({ step, outcome }) => step === `removal/host/${name}` && outcome === 'changed')

    return cluster.machines.map(({ name }) => name).filter(wasRemoved)
  }

  const intent = { kind: 'removal', confirmation: { typed: confirm } } as const
  const removed = await runChange(
    { verb: 'leave', intent, plan, run, getOutcome: (hosts) => ({ changed: hosts.length }) },
    target,
    options,
  )

  return { cluster, removed, ms: performance.now() - startedMs }
}
