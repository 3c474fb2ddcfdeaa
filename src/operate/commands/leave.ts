import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { discardError } from '../../base/trace.js'
import { guestsOf, removeHosted } from '../../features/hosted/operate/remove.js'
import { pick } from '../../machine/ssh-fleet.js'
import type { Cluster } from '../../model/cluster.js'
import { distinctHosts } from '../../model/host-names.js'
import type { Plan } from '../../model/plan.js'
import { type ProblemError, problem, problemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import { removalStages } from '../../plan/cluster-removal-phases.js'
import { ownCAs, ownerIfReached, ownerOf } from '../access/ownership.js'
import { type Target, targetOf } from '../access/place.js'
import type { Session } from '../access/session.js'
import { findTarget } from '../access/target.js'
import type { Context } from '../change/context.js'
import { planTree, runTree, type Tree } from '../change/engine.js'
import { change } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { previousMachines } from '../reconcile/machines/previous-machines.js'
import { containersToRestart, removeCluster } from '../reconcile/machines/remove-cluster.js'

export interface LeavePlan {
  cluster: Cluster
  hosts: {
    machine: string
    address: string
    status: 'member' | 'not a member' | 'of another cluster' | 'unreachable'
    /** Number of Docker's containers that have to restart. */
    restarts: number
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
const hostsOf = async (file: string, { emit }: Pick<CommandOptions, 'emit'>): Promise<Target> => {
  const target = await findTarget(file, emit, 'hosts')
  const { cluster } = target
  const previous = await previousMachines(target)
  await previous?.target.fleet.close()

  const others =
    previous?.machines.filter(
      (machine) => !cluster.machines.some(({ address }) => address === machine.address),
    ) ?? []

  return others.length === 0
    ? target
    : targetOf({ ...cluster, machines: distinctHosts([...cluster.machines, ...others]) }, 'hosts')
}

/** Returns the hosts that `leave` would change. Changes nothing. */
export const planLeave = async (file: string, options: CommandOptions): Promise<LeavePlan> => {
  const target = await hostsOf(file, options)
  const { cluster, fleet } = target
  try {
    const own = await ownCAs(target)

    const statusOf = async (name: string): Promise<LeavePlan['hosts'][number]['status']> => {
      const owner = await ownerIfReached(fleet.machine(name))
      if (!owner) return 'unreachable'
      if (!owner.authority) return 'not a member'
      return own.length === 0 || own.includes(owner.authority) ? 'member' : 'of another cluster'
    }

    const hosts = cluster.machines.map(async ({ name, address }) => {
      const status = await statusOf(name)
      return {
        machine: name,
        address,
        status,
        restarts: status === 'member' ? await containersToRestart(fleet.machine(name)) : 0,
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
const refuseGuests = async ({ cluster, ctx }: Session): Promise<void> => {
  const client = await ctx.api(3000)
  const guests = client ? await guestsOf(client) : []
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
  const cas = await ownCAs(target)
  if (cas.length > 0) return cas

  const owners = await Promise.all(
    cluster.machines.map(({ name }) => ownerIfReached(fleet.machine(name))),
  )
  const index = owners.findIndex((owner) => owner?.authority)
  if (index < 0) return []

  throw problemError('cluster-not-known-here', {
    cluster: cluster.name,
    address: cluster.machines[index]?.address ?? '',
  })
}

/**
 * Only these exist on every host of a cluster. The directory of the second one can also contain the
 * state of an operator.
 */
const records = ['/etc/quorate', '/var/lib/quorate/before']

/** The work for the phases in plan/cluster-removal-phases.ts. */
const treeOf = (
  { cluster, fleet, state }: Target,
  cas: readonly string[],
  gone: readonly string[],
): Tree => ({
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
      observe: async (_, name) => {
        const machine = fleet.machine(name)
        const owner = await ownerOf(machine).catch((error: unknown) => {
          if (!gone.includes(name)) throw error
          discardError(error)
        })
        if (!owner) return { state: 'done' }
        if (owner.authority && !cas.includes(owner.authority)) {
          return {
            state: 'blocked',
            problem: problem(
              'machine-of-another-cluster',
              { other: owner.name ?? 'another cluster' },
              { machine: name },
            ),
          }
        }

        const { exit } = await machine.sh(records.map((path) => `[ ! -e ${path} ]`).join(' && '), {
          allowFailure: true,
        })
        return exit === 0
          ? { state: 'done' }
          : { state: 'todo', reason: 'the host belongs to the cluster' }
      },
      run: async (_, name) => removeCluster(fleet.machine(name), cas),
    },
    'removal/keys': {
      observe: async () =>
        existsSync(state.dir) ? { state: 'todo', reason: 'no host needs them' } : { state: 'done' },
      run: async () => rm(state.dir, { recursive: true, force: true }),
    },
  },
})

/** Replaces the number of failed steps by the names of their hosts. */
const withHosts = (error: unknown, cluster: string): unknown => {
  if (!(error instanceof AggregateError)) return error

  const causes = (error.errors as ProblemError[]).filter(
    (one) => one.problem.code !== problemCodes['steps-failed'],
  )
  const hosts = [...new Set(causes.flatMap((cause) => cause.problem.machine ?? []))]
  if (hosts.length === 0) return error

  return new AggregateError([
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
 * Removes a cluster and its data from its hosts, and restores their previous state. Throws
 * hosts-not-left if hosts do not respond; then run it again when they do. Also throws
 * unknown-machine, name-not-confirmed, cluster-locked and cluster-not-known-here.
 */
export const leave = async (
  file: string,
  { confirm, gone = [], ...options }: LeaveOptions,
): Promise<LeaveResult> => {
  const startedMs = performance.now()
  const target = await hostsOf(file, options)
  const { cluster } = target
  for (const name of gone) pick(cluster.machines, name)

  const examined = async (context: Context): Promise<Tree> => {
    const cas = await requireCAs(target)
    await refuseGuests(await context.session())
    return treeOf(target, cas, gone)
  }

  let tree: Promise<Tree> | undefined

  const treeIn = (context: Context): Promise<Tree> => {
    tree ??= examined(context)
    return tree
  }

  const plan = async (context: Context): Promise<Plan> =>
    planTree(await context.session(), await treeIn(context))

  const run = async (context: Context, planned: Plan | undefined): Promise<string[]> => {
    const { results } = await runTree(
      await context.session(),
      await treeIn(context),
      planned,
    ).catch((error: unknown) => {
      throw withHosts(error, cluster.name)
    })

    return cluster.machines
      .map(({ name }) => name)
      .filter((name) =>
        results.some(
          (result) => result.step === `removal/host/${name}` && result.outcome === 'changed',
        ),
      )
  }

  const intent = { kind: 'removal', confirmation: { typed: confirm } } as const
  const removed = await change(
    { verb: 'leave', intent, plan, run, outcomeOf: (hosts) => ({ changed: hosts.length }) },
    target,
    options,
  )

  return { cluster, removed, ms: performance.now() - startedMs }
}
