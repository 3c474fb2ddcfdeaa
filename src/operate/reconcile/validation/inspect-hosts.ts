import { describeError } from '../../../base/reason.js'
import { fallBackTo } from '../../../base/trace.js'
import { clusterIdOfData } from '../../../etcd/data-owner.js'
import { readTakeover } from '../../../features/takeover/operate/record.js'
import { etcdMachines, sameMachine } from '../../../model/cluster.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import type { HostFacts } from '../../../preflight/facts.js'
import { lookAtHost, tryConnections } from '../../../preflight/look.js'
import { inspectQueues } from '../../../preflight/queue.js'
import { commonRules, rules } from '../../../preflight/rules.js'
import { etcdDataDir } from '../../../render/etcd.js'
import { membersOf, ownCAs } from '../../access/ownership.js'
import type { Target } from '../../access/place.js'
import type { Context } from '../../change/context.js'
import { asStage } from '../../change/stages.js'
import type { PlanOptions } from '../../options.js'
import { packagedPrograms } from '../install/packages.js'

/** The result for one host. `member` = it already belongs to this cluster and was not inspected. */
export interface HostResult {
  machine: string
  address: string
  status: 'ready' | 'not-ready' | 'unreachable' | 'member'
  facts?: HostFacts
}

const problemOf = (error: unknown, machine: string, address: string): Problem => {
  if (error instanceof ProblemError) return { ...error.problem, machine }
  return problem('machine-unreachable', { address, reason: describeError(error) }, { machine })
}

const etcdData = `${etcdDataDir}/member`

/**
 * If only the system of a control plane was reinstalled, its etcd member continues with the data on
 * the other disk (steps/etcd.ts). So the data of this cluster is no leftover of another one.
 */
const acceptOwnData = async (
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  facts: Map<string, HostFacts>,
  members: ReadonlySet<string>,
) => {
  const withData = [...facts].filter(([, { leftovers }]) => leftovers.includes(etcdData))
  const member = etcdMachines(cluster).find(({ name }) => members.has(name))
  if (withData.length === 0 || !member) return

  const idOn = (name: string): Promise<string | undefined> =>
    clusterIdOfData(fleet.machine(name)).catch(fallBackTo(undefined))

  const own = await idOn(member.name)
  for (const [name, one] of withData) {
    if (own !== undefined && (await idOn(name)) === own) {
      facts.set(name, { ...one, leftovers: one.leftovers.filter((path) => path !== etcdData) })
    }
  }
}

/**
 * Inspects all hosts at the same time, except `owned` or adopted members and `skipped` hosts. Finds
 * members that were too slow to be known. Changes nothing.
 */
export const inspectHosts = async (
  { cluster, fleet, state }: Omit<Target, 'provider'>,
  owned: ReadonlySet<string>,
  { allowUntestedOs = false, signal }: Pick<PlanOptions, 'allowUntestedOs' | 'signal'>,
  skipped: readonly string[] = [],
): Promise<{ hosts: HostResult[]; problems: Problem[] }> => {
  const adopted =
    (await readTakeover(state))?.machines.filter((found) =>
      cluster.machines.some((machine) => sameMachine(found, machine)),
    ) ?? []
  const known = new Set([...owned, ...adopted.map(({ name }) => name)])
  const options = { isNew: known.size === 0, signal }
  const facts = new Map<string, HostFacts>()
  const unreachable = new Map<string, Problem>()

  await Promise.all(
    cluster.machines
      .filter(({ name }) => !known.has(name) && !skipped.includes(name))
      .map(async (spec) => {
        try {
          facts.set(
            spec.name,
            await lookAtHost(cluster, spec, fleet.machine(spec.name), {
              ...options,
              programs: packagedPrograms(cluster, spec),
            }),
          )
        } catch (error) {
          signal.throwIfAborted()
          unreachable.set(spec.name, problemOf(error, spec.name, spec.address))
        }
      }),
  )

  const own = await ownCAs({ state })
  const late = [...facts].flatMap(([name, { owner }]) =>
    owner && own.includes(owner.authority) ? [name] : [],
  )
  for (const name of late) facts.delete(name)

  const members = new Set([...known, ...late])
  await acceptOwnData({ cluster, fleet }, facts, members)

  const failures = await tryConnections(cluster, fleet, facts, members)
  // In the order of the file.
  const inOrder = new Map(
    cluster.machines.flatMap(({ name }) =>
      facts.has(name) ? [[name, facts.get(name) as HostFacts]] : [],
    ),
  )

  const problems = [
    ...unreachable.values(),
    ...cluster.machines.flatMap((machine) => {
      const seen = facts.get(machine.name)
      return seen
        ? rules.flatMap((rule) => rule({ cluster, machine, facts: seen, allowUntestedOs }))
        : []
    }),
    ...commonRules.flatMap((rule) => rule({ cluster, facts: inOrder, failures })),
  ]

  const statusOf = (name: string): HostResult['status'] => {
    if (members.has(name)) return 'member'
    if (unreachable.has(name)) return 'unreachable'

    return problems.some((problem) => problem.machine === name && problem.severity === 'error')
      ? 'not-ready'
      : 'ready'
  }

  const hosts = cluster.machines.map(({ name, address }) => {
    const seen = facts.get(name)
    return { machine: name, address, status: statusOf(name), ...(seen ? { facts: seen } : {}) }
  })

  return { hosts, problems }
}

/**
 * Inspects new hosts. Emits warnings, and returns the errors. A running cluster can be changed
 * while one of its hosts is down, so that one is skipped: if it responds later as a new host,
 * nothing may be installed on it (steps/machines.ts).
 */
export const validateNewHosts = async ({
  target,
  options,
  baseline,
}: Context<PlanOptions>): Promise<Problem[]> => {
  const { machines } = target.cluster
  const members = membersOf(baseline)
  const away = members.size > 0 ? [...baseline.unanswered.keys()] : []
  if (
    target.provider.provisioner ||
    machines.every(({ name }) => members.has(name) || away.includes(name))
  ) {
    return []
  }

  const { problems } = await asStage(options.emit, 'preflight', 'Hosts', () =>
    inspectHosts(target, members, options, away),
  )
  for (const warning of problems.filter(({ severity }) => severity === 'warning')) {
    options.emit({ type: 'warned', problem: warning })
  }

  const errors = problems.filter(({ severity }) => severity === 'error')
  const failed = new Set(errors.map(({ machine }) => machine)).size
  return errors.length === 0
    ? []
    : [...errors, problem('hosts-not-ready', { failed, total: machines.length })]
}

/**
 * Asks the kernels of new nodes, and of all nodes if this change switches on the add-on for
 * NetworkPolicies.
 */
export const validateQueues = ({ target, baseline }: Context<PlanOptions>): Promise<Problem[]> => {
  const enforcing = baseline.applied?.cluster.addons?.networkPolicies ? membersOf(baseline) : []
  return inspectQueues(target, [...enforcing, ...baseline.unanswered.keys()])
}
