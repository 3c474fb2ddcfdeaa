// Calculates the drill's availability score, from 0 to 100. Each fault and health check is a
// weighted finding. Failure domains whose loss was not shown to be survivable cap the score.
// Controls are the runs that test the drill itself, with no fault or with a deliberate outage.

import { joinNames } from '../../base/join-names.js'
import type { CheckResult } from '../../model/check.js'
import type { DomainReport, FaultReport } from './drill-report.js'

/**
 * Types of evidence, weakest first: written in the file, calculated from it, observed on the live
 * cluster, tested by a drill.
 */
export const evidenceLevels = ['declared', 'static', 'live', 'drilled'] as const
export type Evidence = (typeof evidenceLevels)[number]

/**
 * One result that counts towards the score. `Unknown` has the same weight as `False` and is never
 * omitted.
 */
export interface Finding {
  id: string
  title: string
  weight: number
  verdict: 'True' | 'False' | 'Unknown'
  evidence: Evidence
  /** The best possible evidence. Weaker evidence counts less. Default `drilled`. */
  attainable?: Evidence
  /** Time of the drill, RFC 3339. An old drill counts as `live`. */
  drilledAt?: string
  /** Unless the verdict is `True`: what was observed, and what to do next. */
  says?: string
  next?: string
}

export interface Score {
  /** 0 to 100, an integer. */
  value: number
  /** A control failed, so the numbers mean nothing and are not shown. */
  void?: true
  /** The highest value that the domains and the controls allow. */
  cap: number
  /** The weighted percentage before the cap is applied. */
  share: number
  because: string[]
  findings: Finding[]
}

export interface ScoreOptions {
  /** Milliseconds since the epoch. */
  now: number
  /** Maximum age of a drill that counts as `drilled`. Default 30. */
  maxAgeDays?: number
  /** Result of the controls, which test the detection. */
  controls: 'passed' | 'failed' | 'not run'
  /** The drill could not reach every part of the cluster. */
  isPartial?: boolean
}

const evidenceFactors: Record<Evidence, number> = {
  declared: 0.25,
  static: 0.5,
  live: 0.75,
  drilled: 1,
}
const dayMs = 86_400_000
/** Maximum score with a single point of failure, because an average would hide it. */
const singlePointCap = 49
const unprovenCap = 79

/**
 * The evidence that still counts today: old drills have less value, because the cluster changes.
 */
const getCurrentEvidence = (finding: Finding, now: number, maxAgeDays: number): Evidence => {
  if (finding.evidence !== 'drilled') return finding.evidence
  const drilledAtMs = finding.drilledAt === undefined ? Number.NaN : Date.parse(finding.drilledAt)
  return now - drilledAtMs <= maxAgeDays * dayMs ? 'drilled' : 'live'
}

const getEarnedWeight = (finding: Finding): number => {
  if (finding.verdict !== 'True') return 0

  const evidenceRatio =
    evidenceFactors[finding.evidence] / evidenceFactors[finding.attainable ?? 'drilled']
  return finding.weight * Math.min(1, evidenceRatio)
}

const explainDeduction = (
  { verdict, says, next, evidence, drilledAt }: Finding,
  maxAgeDays: number,
): string => {
  if (verdict !== 'True') {
    const observation = says ?? (verdict === 'False' ? 'it failed' : 'its result is unknown')
    return next ? `${observation}. Next: ${next}` : observation
  }

  return drilledAt
    ? `its drill is more than ${maxAgeDays} days old. Next: drill again`
    : `its evidence is only ${evidence}`
}

const formatDomains = (domains: readonly DomainReport[]): string => {
  const names = domains.map((domain) => `${domain.kind} ${domain.domain}`)
  return names.length > 4
    ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
    : joinNames(names)
}

/**
 * Calculates the score: the weighted share of passing findings, up to a cap. A single point of
 * failure caps it at 49; unproven redundancy or a missing control at 79. A failed control makes it
 * void. 100 requires that every finding passes with the best possible evidence, from drills at most
 * `maxAgeDays` old. Unknown results count as failures.
 */
export const calculateScore = (
  domains: readonly DomainReport[],
  findings: readonly Finding[],
  options: ScoreOptions,
): Score => {
  const { now, maxAgeDays = 30, controls } = options
  const deductions: string[] = []
  const agedFindings = findings.map((finding) => ({
    ...finding,
    evidence: getCurrentEvidence(finding, now, maxAgeDays),
  }))
  const totalWeight = agedFindings.reduce((sum, finding) => sum + finding.weight, 0)
  const earnedWeight = agedFindings.reduce((sum, finding) => sum + getEarnedWeight(finding), 0)

  // Rounded down, so that 99.6 is never shown as 100.
  const share = totalWeight > 0 ? Math.floor((earnedWeight / totalWeight) * 100 + 1e-9) : 0

  const disproved = domains.filter((domain) => domain.verdict === 'disproved')
  const unproven = domains.filter((domain) => domain.verdict === 'not proven')
  let cap = 100

  const lowerCap = (maximum: number, reason: string): void => {
    cap = Math.min(cap, maximum)
    deductions.push(`at most ${maximum}: ${reason}`)
  }

  if (disproved.length > 0) {
    lowerCap(singlePointCap, `the cluster does not survive the loss of ${formatDomains(disproved)}`)
  }
  if (domains.length === 0) lowerCap(unprovenCap, 'no failure domain was drilled')

  if (unproven.length > 0) {
    lowerCap(
      unprovenCap,
      `redundancy not proven for ${formatDomains(unproven)}. Next: a drill with all faults`,
    )
  }

  if (options.isPartial) lowerCap(unprovenCap, 'parts of the drill are not applicable')
  if (controls !== 'passed') lowerCap(unprovenCap, 'the controls were not run')
  if (controls === 'failed') {
    return {
      value: Math.min(cap, share),
      void: true,
      cap,
      share,
      because: ['a control failed'],
      findings: agedFindings,
    }
  }

  for (const finding of agedFindings) {
    const points = ((finding.weight - getEarnedWeight(finding)) / totalWeight) * 100
    if (points > 0) {
      deductions.push(
        `${points.toFixed(1)} missing for ${finding.id}: ${explainDeduction(finding, maxAgeDays)}`,
      )
    }
  }

  if (findings.length === 0) deductions.push('there are no findings')
  return { value: Math.min(cap, share), cap, share, because: deductions, findings: agedFindings }
}

const suggestNextStep = (
  { id, verdict, explainedBy = [] }: FaultReport,
  command = 'quorate drill',
): string => {
  const rerunCommand = `${command} --only ${id}`
  if (explainedBy[0]) return `quorate explain ${explainedBy[0].rule}`

  return verdict === 'fail'
    ? `read its timeline in the report, repair the cause, and run ${rerunCommand}`
    : rerunCommand
}

const findingVerdicts = { pass: 'True', fail: 'False', 'not-evaluated': 'Unknown' } as const

const toFaultFinding = (fault: FaultReport, drilledAt: string, command?: string): Finding => {
  const finding: Finding = {
    id: `fault/${fault.id}`,
    title: fault.title,
    weight: fault.category === 'machine' ? 2 : 1,
    verdict: findingVerdicts[fault.verdict],
    evidence: 'drilled',
    drilledAt,
  }
  if (fault.verdict === 'pass') return finding

  const reasons = fault.reasons.map((reason) => reason.says).join('; ')
  return { ...finding, says: reasons, next: suggestNextStep(fault, command) }
}

const toCheckFinding = (check: CheckResult, checkCommand: string): Finding => {
  const finding: Finding = {
    id: check.id,
    title: check.claim,
    weight: 1,
    verdict: check.verdict,
    evidence: 'live',
    attainable: 'live',
  }
  if (check.verdict === 'True') return finding

  const next = check.problem ? `quorate explain ${check.problem.code}` : checkCommand
  return { ...finding, says: `after the last fault, ${check.evidence}`, next }
}

/**
 * Findings of a drill: each fault (whole machines count double), and each check about the live
 * cluster that cannot be drilled. `kubeconfigCommand` repeats a drill that had only a kubeconfig.
 */
export const listScoreFindings = (
  faults: readonly FaultReport[],
  checks: readonly CheckResult[],
  drilledAt: string,
  kubeconfigCommand?: string,
): Finding[] => [
  ...faults
    .filter((fault) => fault.control === undefined)
    .map((fault) => toFaultFinding(fault, drilledAt, kubeconfigCommand)),
  ...checks.map((check) =>
    toCheckFinding(check, kubeconfigCommand ? `${kubeconfigCommand} --dry-run` : 'quorate check'),
  ),
]
