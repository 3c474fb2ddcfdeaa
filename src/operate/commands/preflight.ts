import type { Cluster } from '../../model/cluster.js'
import { type Problem, ProblemError } from '../../model/problem.js'
import { inspectQueues } from '../../preflight/queue.js'
import { loadOrDefault } from '../access/load.js'
import { requireOwnership } from '../access/ownership.js'
import { targetOf } from '../access/place.js'
import { asStage } from '../change/stages.js'
import type { PlanOptions } from '../options.js'
import { type HostResult, inspectHosts } from '../reconcile/validation/inspect-hosts.js'

export interface PreflightResult {
  cluster: Cluster
  hosts: HostResult[]
  problems: Problem[]
  ms: number
}

const problemsIn = (error: unknown): Problem[] => {
  if (error instanceof ProblemError) return [error.problem]
  if (error instanceof AggregateError) return error.errors.flatMap(problemsIn)
  throw error
}

/** Checks whether the hosts in a file can form a cluster. Changes nothing. */
export const preflight = async (file: string, options: PlanOptions): Promise<PreflightResult> => {
  const startedMs = performance.now()
  const target = targetOf(await loadOrDefault(file, options.emit, 'hosts'), 'hosts')
  const { cluster, fleet } = target

  try {
    let foreign: Problem[] = []
    const members = await requireOwnership(target).catch((error: unknown) => {
      foreign = problemsIn(error)
      return new Set<string>()
    })
    const others = new Set(foreign.flatMap((one) => one.machine ?? []))
    const seen = await asStage(options.emit, 'preflight', 'Hosts', () =>
      inspectHosts(target, new Set([...members, ...others]), options),
    )

    const silent = seen.hosts.flatMap(({ machine, status }) =>
      status === 'unreachable' ? [machine] : [],
    )
    const queues = await inspectQueues(target, [...others, ...silent])
    const refused = new Set([...others, ...queues.map(({ machine }) => machine)])
    const hosts = seen.hosts.map((host) =>
      refused.has(host.machine) ? { ...host, status: 'not-ready' as const } : host,
    )

    return {
      cluster,
      hosts,
      problems: [...foreign, ...seen.problems, ...queues],
      ms: performance.now() - startedMs,
    }
  } finally {
    await fleet.close()
  }
}
