import type { Cluster } from '../../model/cluster.js'
import { type Problem, ProblemError } from '../../model/problem.js'
import { inspectQueues } from '../../preflight/queue.js'
import { loadHostsTarget } from '../access/find-target.js'
import { requireOwnership } from '../access/ownership.js'
import { runAsStage } from '../change/stages.js'
import { withDefaultsIfNew } from '../defaults/switch-on.js'
import type { PlanOptions } from '../options.js'
import { type HostResult, inspectHosts } from '../reconcile/validation/inspect-hosts.js'

export interface PreflightResult {
  cluster: Cluster
  hosts: HostResult[]
  problems: Problem[]
  ms: number
}

const extractProblems = (error: unknown): Problem[] => {
  if (error instanceof ProblemError) return [error.problem]
  if (error instanceof AggregateError) return error.errors.flatMap(extractProblems)
  throw error
}

/** Checks whether the hosts in a file can form a cluster. Changes nothing. */
export const preflight = async (file: string, options: PlanOptions): Promise<PreflightResult> => {
  const startedMs = performance.now()
  const target = await withDefaultsIfNew(await loadHostsTarget(file, options.emit))
  const { cluster, fleet } = target

  try {
    let ownershipProblems: Problem[] = []
    const members = await requireOwnership(target).catch((error: unknown) => {
      ownershipProblems = extractProblems(error)
      return new Set<string>()
    })
    const foreignHosts = new Set(ownershipProblems.flatMap((problem) => problem.machine ?? []))

    const inspection = await runAsStage(options.emit, 'preflight', 'Hosts', () =>
      inspectHosts(target, new Set([...members, ...foreignHosts]), {
        ...options,
        hasForeignHosts: ownershipProblems.length > 0,
      }),
    )

    const unreachableHosts = inspection.hosts
      .filter(({ status }) => status === 'unreachable')
      .map(({ machine }) => machine)
    // The NetworkPolicy add-on needs kernel support for packet queues.
    const queueProblems = await inspectQueues(target, [...foreignHosts, ...unreachableHosts])

    const refusedHosts = new Set([...foreignHosts, ...queueProblems.map(({ machine }) => machine)])
    const hosts = inspection.hosts.map((host) =>
      refusedHosts.has(host.machine) ? { ...host, status: 'not-ready' as const } : host,
    )

    return {
      cluster,
      hosts,
      problems: [...ownershipProblems, ...inspection.problems, ...queueProblems],
      ms: performance.now() - startedMs,
    }
  } finally {
    await fleet.close()
  }
}
