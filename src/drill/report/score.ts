import type { CheckResult } from '../../model/check.js'
import type { DomainReport, FaultReport } from './drill-report.js'
import { listed } from './format.js'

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
  /** If it does not hold: what was seen, and what to do next. */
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
  /** Weighted share before the limit. */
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
}

const worth: Record<Evidence, number> = { declared: 0.25, static: 0.5, live: 0.75, drilled: 1 }
const dayMs = 86_400_000
/** Maximum score with a single point of failure, because an average would hide it. */
const capOfSinglePoint = 49
const capOfUnproven = 79

/**
 * The evidence that still counts today: old drills have less value, because the cluster changes.
 */
const levelAt = (finding: Finding, now: number, maxAgeDays: number): Evidence => {
  if (finding.evidence !== 'drilled') return finding.evidence
  const at = finding.drilledAt === undefined ? Number.NaN : Date.parse(finding.drilledAt)
  return now - at <= maxAgeDays * dayMs ? 'drilled' : 'live'
}

const shareOf = (finding: Finding): number => {
  if (finding.verdict !== 'True') return 0
  return (
    finding.weight * Math.min(1, worth[finding.evidence] / worth[finding.attainable ?? 'drilled'])
  )
}

const lackOf = (
  { verdict, says, next, evidence, drilledAt }: Finding,
  maxAgeDays: number,
): string => {
  if (verdict !== 'True') {
    return `${says ?? (verdict === 'False' ? 'it failed' : 'its result is unknown')}${next ? `. Next: ${next}` : ''}`
  }

  return drilledAt
    ? `its drill is more than ${maxAgeDays} days old. Next: drill again`
    : `its evidence is only ${evidence}`
}

const named = (domains: readonly DomainReport[]): string => {
  const names = domains.map((domain) => `${domain.kind} ${domain.domain}`)
  return names.length > 4
    ? `${names.slice(0, 3).join(', ')} and ${names.length - 3} more`
    : listed(names)
}

/**
 * Score = min(limit, weighted share). A proven single point of failure limits it to 49; redundancy
 * that was not proven, or a missing control, to 79. A failed control makes it void. 100 requires
 * that every finding holds with the best possible evidence, and drills that are at most
 * `maxAgeDays` old. Unknown results count as false.
 */
export const scoreOf = (
  domains: readonly DomainReport[],
  findings: readonly Finding[],
  options: ScoreOptions,
): Score => {
  const { now, maxAgeDays = 30, controls } = options
  const because: string[] = []
  const levels = findings.map((finding) => ({
    ...finding,
    evidence: levelAt(finding, now, maxAgeDays),
  }))
  const total = levels.reduce((sum, one) => sum + one.weight, 0)
  const held = levels.reduce((sum, one) => sum + shareOf(one), 0)

  // Rounded down, so that 99.6 is never shown as 100.
  const share = total > 0 ? Math.floor((held / total) * 100 + 1e-9) : 0

  const lost = domains.filter((domain) => domain.verdict === 'disproved')
  const unproven = domains.filter((domain) => domain.verdict === 'not proven')
  let cap = 100

  const limit = (to: number, why: string): void => {
    cap = Math.min(cap, to)
    because.push(`at most ${to}: ${why}`)
  }

  if (lost.length > 0) {
    limit(capOfSinglePoint, `the cluster does not survive the loss of ${named(lost)}`)
  }
  if (domains.length === 0) limit(capOfUnproven, 'no failure domain was drilled')

  if (unproven.length > 0) {
    limit(
      capOfUnproven,
      `redundancy not proven for ${named(unproven)}. Next: a drill with all faults`,
    )
  }

  if (controls !== 'passed') limit(capOfUnproven, 'the controls were not run')
  if (controls === 'failed') {
    return {
      value: Math.min(cap, share),
      void: true,
      cap,
      share,
      because: ['a control failed'],
      findings: levels,
    }
  }

  for (const finding of levels) {
    const points = ((finding.weight - shareOf(finding)) / total) * 100
    if (points > 0) {
      because.push(`${points.toFixed(1)} missing for ${finding.id}: ${lackOf(finding, maxAgeDays)}`)
    }
  }

  if (findings.length === 0) because.push('there are no findings')
  return { value: Math.min(cap, share), cap, share, because, findings: levels }
}

const nextAfter = ({ id, verdict, explainedBy = [] }: FaultReport): string => {
  const again = `quorate drill --only ${id}`
  if (explainedBy[0]) return `quorate explain ${explainedBy[0].rule}`

  return verdict === 'fail'
    ? `read its timeline in the report, repair the cause, and run ${again}`
    : again
}

/**
 * Findings of a drill: each fault (whole machines count double), and each check about the live
 * cluster that cannot be drilled.
 */
export const findingsOf = (
  faults: readonly FaultReport[],
  checks: readonly CheckResult[],
  drilledAt: string,
): Finding[] => [
  ...faults
    .filter((fault) => fault.control === undefined)
    .map(
      (fault): Finding => ({
        id: `fault/${fault.id}`,
        title: fault.title,
        weight: fault.category === 'machine' ? 2 : 1,
        verdict: fault.verdict === 'pass' ? 'True' : fault.verdict === 'fail' ? 'False' : 'Unknown',
        evidence: 'drilled',
        drilledAt,
        ...(fault.verdict === 'pass'
          ? {}
          : { says: fault.reasons.map(({ says }) => says).join('; '), next: nextAfter(fault) }),
      }),
    ),
  ...checks.map(
    (check): Finding => ({
      id: check.id,
      title: check.claim,
      weight: 1,
      verdict: check.verdict,
      evidence: 'live',
      attainable: 'live',
      ...(check.verdict === 'True'
        ? {}
        : {
            says: `after the last fault, ${check.evidence}`,
            next: check.problem ? `quorate explain ${check.problem.code}` : 'quorate check',
          }),
    }),
  ),
]
