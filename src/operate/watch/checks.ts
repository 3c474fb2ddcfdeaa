import { listChecks, notApplicableTo } from '../../check/claims.js'
import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasVirtualIp } from '../../model/cluster.js'
import { describe } from '../../model/codes.js'
import { isCurrent, type WatchedCheck } from '../../model/snapshot.js'
import { join } from '../../observe/cluster-facts.js'
import { carries } from '../../observe/machine-facts.js'
import type { Part, Sight } from '../../observe/parts.js'
import type { Facts, WatchedPart } from './facts.js'

const isWatched = (part: Part): part is WatchedPart => part !== 'etcd-hash'

export const watchedParts = (cluster: Cluster): WatchedPart[] =>
  [
    ...new Set<Part>([
      'machines',
      ...listChecks(cluster).flatMap(({ needs, uses }) => [...needs, ...uses]),
    ]),
  ].filter(isWatched)

const sightOf = (facts: Facts, part: Part, nowMs: number): Sight => {
  const { last, failure } = facts[part] ?? {}
  if (last && isCurrent(last.seen, nowMs)) return last.sight

  return {
    unseen: {
      [part]:
        failure ??
        (last
          ? `not checked for ${Math.round((nowMs - last.seen.atMs) / 1000)} s`
          : 'not checked yet'),
    },
  }
}

/** The remedies of problems name commands that an observed cluster refuses. */
const ownTools = 'quorate only observes this cluster, so repair it with your own tools'

export const asText = (
  { problem, machine: _, ...result }: CheckResult,
  cluster: Cluster,
): WatchedCheck =>
  problem
    ? {
        ...result,
        code: problem.code,
        severity: problem.severity,
        remedy:
          cluster.observed && result.verdict === 'False' ? ownTools : describe(problem).remedy,
      }
    : result

/**
 * Evaluates every check with the facts that are current. `doubted` are the parts behind the checks
 * that do not hold.
 */
export const evaluate = (
  cluster: Cluster,
  facts: Facts,
  nowMs: number,
): { checks: WatchedCheck[]; doubted: ReadonlySet<Part> } => {
  const sights = watchedParts(cluster).map((part) => sightOf(facts, part, nowMs))
  const { observed, live } = join(cluster, sights)
  observed.at = new Date(nowMs).toISOString()

  if (hasVirtualIp(cluster)) {
    // The facts of machines are older than those of balancers, and may still show the previous
    // holder.
    const others = observed.machines.filter(
      ({ machine }) => !balancers(cluster).some(({ name }) => name === machine),
    )
    const strays = others
      .filter(({ addresses }) => carries(addresses, cluster.endpoint.address))
      .map(({ machine }) => machine)

    observed.virtualIpHolders = [...observed.virtualIpHolders, ...strays]
  }

  const doubted = new Set<Part>()
  const checks = listChecks(cluster).map(({ id, claim, needs, evaluate }): WatchedCheck => {
    if (!needs.every(isWatched)) {
      return {
        id,
        claim,
        verdict: 'NotApplicable',
        evidence: 'it reads all data, so only quorate check tests it',
      }
    }

    const result = evaluate(cluster, observed, live)
    if (result.verdict !== 'True') for (const part of needs) doubted.add(part)

    const atMs = Math.min(...needs.map((part) => facts[part]?.last?.seen.atMs ?? 0))
    return { ...asText(result, cluster), ...(atMs > 0 ? { atMs } : {}) }
  })

  return { checks: [...checks, ...notApplicableTo(cluster)], doubted }
}
