// Evaluates the health checks against the watcher's cached observations. A "part" is one separately
// polled aspect of the cluster, such as etcd or the nodes.

import { listChecks, listNotApplicableChecks } from '../../check/registry.js'
import type { CheckResult } from '../../model/check.js'
import { balancers, type Cluster, hasVirtualIp } from '../../model/cluster.js'
import { getProblemTexts } from '../../model/codes.js'
import { formatHint } from '../../model/hint-context.js'
import { isCurrent, type WatchedCheck } from '../../model/snapshot.js'
import { mergeObservations } from '../../observe/cluster-facts.js'
import { hasInterfaceAddress } from '../../observe/machine-facts.js'
import type { Part, PartObservation } from '../../observe/parts.js'
import type { Facts, WatchedPart } from './facts.js'

const isWatched = (part: Part): part is WatchedPart => part !== 'etcd-hash'

/** Lists the parts of the cluster that the watcher has to poll to evaluate the checks. */
export const listWatchedParts = (cluster: Cluster): WatchedPart[] => {
  const checkedParts = listChecks(cluster).flatMap(({ needs, uses }) => [...needs, ...uses])
  return [...new Set<Part>(['machines', ...checkedParts])].filter(isWatched)
}

const getCurrentObservation = (facts: Facts, part: Part, nowMs: number): PartObservation => {
  const { last, failure } = facts[part] ?? {}
  if (last && isCurrent(last.seen, nowMs)) return last.observation

  const staleReason = last
    ? `not checked for ${Math.round((nowMs - last.seen.atMs) / 1000)} s`
    : 'not checked yet'
  return { unseen: { [part]: failure ?? staleReason } }
}

/** Replaces a problem's usual hint, which names commands that an observed cluster refuses. */
const observedClusterHint = 'quorate only observes this cluster, so repair it with your own tools'

export const toWatchedCheck = (
  { problem, machine: _, ...result }: CheckResult,
  cluster: Cluster,
): WatchedCheck => {
  if (!problem) return result

  // The repair of a component depends on its log, which the watcher does not read.
  const usualHint = problem.data.component
    ? formatHint('find the cause: quorate check')
    : getProblemTexts(problem).remedy
  const hint = cluster.observed && result.verdict === 'False' ? observedClusterHint : usualHint
  return { ...result, code: problem.code, severity: problem.severity, remedy: hint }
}

/**
 * Evaluates every check against the facts that are not stale. Also returns the suspect parts: those
 * needed by a check that does not pass.
 */
export const evaluateWatchedChecks = (
  cluster: Cluster,
  facts: Facts,
  nowMs: number,
): { checks: WatchedCheck[]; suspectParts: ReadonlySet<Part> } => {
  const observations = listWatchedParts(cluster).map((part) =>
    getCurrentObservation(facts, part, nowMs),
  )
  const { observed, live } = mergeObservations(cluster, observations)
  observed.at = new Date(nowMs).toISOString()

  if (hasVirtualIp(cluster)) {
    // Machine facts are older than load balancer facts and may still show the previous holder, so
    // they count only for machines that are not load balancers.
    const nonBalancers = observed.machines.filter(
      ({ machine }) => !balancers(cluster).some(({ name }) => name === machine),
    )
    const strayHolders = nonBalancers
      .filter(({ addresses }) => hasInterfaceAddress(addresses, cluster.endpoint.address))
      .map(({ machine }) => machine)

    observed.virtualIpHolders = [...observed.virtualIpHolders, ...strayHolders]
  }

  const suspectParts = new Set<Part>()
  const checks = listChecks(cluster).map((check): WatchedCheck => {
    const { needs } = check
    if (!needs.every(isWatched)) {
      return {
        id: check.id,
        claim: check.description,
        verdict: 'NotApplicable',
        evidence: 'it reads all data, so only quorate check tests it',
      }
    }

    const result = check.evaluate(cluster, observed, live)
    if (result.verdict !== 'True') {
      for (const part of needs) suspectParts.add(part)
    }

    const atMs = Math.min(...needs.map((part) => facts[part]?.last?.seen.atMs ?? 0))
    return { ...toWatchedCheck(result, cluster), ...(atMs > 0 ? { atMs } : {}) }
  })

  return { checks: [...checks, ...listNotApplicableChecks(cluster)], suspectParts }
}
