// The core of `quorate doctor`: runs every rule, and turns each reported mistake into a finding,
// which has a severity, is redacted for display, and may be silenced by an ignore pattern.

import { describeError } from '../base/describe-error.js'
import { groupBy } from '../base/group-by.js'
import { memoizeWeakly } from '../base/memoize.js'
import { escapeUnprintable } from '../base/printable.js'
import type { Discovery } from '../model/discovery.js'
import type { SourceFile } from './analyzer.js'
import { analyzers, rules } from './analyzers.js'
import { listMarkedPaths, withoutByteOrderMarks } from './byte-order-marks.js'
import { findCoverageGaps, findUnrecognisedInput } from './coverage-gaps.js'
import { restateForTemplate, warnAboutQuotes } from './embedded/restate.js'
import { withOuterPaths } from './embedded/unpack.js'
import { listFollowedFiles, listOpenQuestions } from './endpoint/coverage.js'
import { createDoubtFinder } from './evidence.js'
import { type Finding, getLongestOutageMs, getSeverity, type Mistake } from './finding.js'
import { getSourceLines } from './formats/setting.js'
import type { ImpactAssessment } from './impact.js'
import type { ClusterIdentity } from './live/identity.js'
import { openSites } from './open-sites.js'
import { createRedaction, type Redaction } from './secrets.js'
import { matchesIgnorePattern, parseIgnoreComments } from './silence.js'
import type { OpenSite, Unexamined } from './site.js'
import { listSkippedRules } from './unknown-values.js'

export interface ExaminedFile {
  host?: string | undefined
  file: string
  programs: string[]
}

/** The result of `quorate doctor`. It contains no secrets or control characters. */
export interface Diagnosis {
  /** Present for a live cluster. */
  cluster?: ClusterIdentity
  /** The most serious first. */
  findings: Finding[]
  silenced: Finding[]
  examined: ExaminedFile[]
  /** Present if the API of a cluster was read. */
  isLive?: true
  unexamined: Unexamined[]
  /** How many other files the given directories have. Absent if there are none. */
  unrelated?: number
  /** What goes down if a node or a zone fails. Present for a live cluster. */
  impact?: ImpactAssessment
}

export interface EvaluatedMistake {
  /** The mistake as its rule reported it, with passwords not yet redacted. */
  mistake: Mistake
  finding: Finding
  isSilenced: boolean
  /** Finds a file of the mistake's host. */
  findFile(path: string): SourceFile | undefined
}

/** A diagnosis, plus the data needed to build a patch. */
export interface Analysis {
  diagnosis: Diagnosis
  /** The most serious first. */
  mistakes: EvaluatedMistake[]
  hide: Redaction
  /** The files that begin with a byte order mark. */
  markedPaths: string[]
}

/** From the least to the most serious. */
const harmsByRank = [undefined, 'cuts-normal-use', 'exposes-data', 'cannot-start']

const compare = <T>(a: T, b: T): number => {
  if (a < b) return -1
  return a > b ? 1 : 0
}

const redundancyRules = new Set(rules.filter((rule) => rule.isAboutRedundancy).map(({ id }) => id))

const bySeriousness = (a: Finding, b: Finding): number =>
  compare(a.severity === 'warning', b.severity === 'warning') ||
  compare(b.harm === 'cannot-start', a.harm === 'cannot-start') ||
  compare(redundancyRules.has(b.rule), redundancyRules.has(a.rule)) ||
  compare(a.doubt !== undefined, b.doubt !== undefined) ||
  compare(harmsByRank.indexOf(b.harm), harmsByRank.indexOf(a.harm)) ||
  compare(getLongestOutageMs(b), getLongestOutageMs(a)) ||
  compare(a.at?.file ?? '', b.at?.file ?? '') ||
  compare(a.host ?? '', b.host ?? '') ||
  compare(a.at?.line ?? 0, b.at?.line ?? 0)

const maxTextLength = 2000

const toDisplayText = (text: string): string =>
  escapeUnprintable(
    withOuterPaths(text.length > maxTextLength ? `${text.slice(0, maxTextLength)}...` : text),
  )

const toFinding = (
  rule: string,
  mistake: Mistake,
  source: string | undefined,
  redaction: Redaction,
): Finding => {
  const { host, at, harm, doubt } = mistake
  // JSON has no Infinity.
  const outages = mistake.outages?.map((outage) =>
    isEndless(outage.span) ? { ...outage, span: 'until repaired' as const } : outage,
  )

  return {
    rule,
    severity: getSeverity(mistake),
    ...(host ? { host: toDisplayText(host) } : {}),
    ...(at ? { at: { file: toDisplayText(at.file), line: at.line } } : {}),
    ...(source === undefined ? {} : { source: toDisplayText(redaction.line(source.trim())) }),
    message: toDisplayText(redaction.sentence(mistake.message)),
    consequence: toDisplayText(redaction.sentence(mistake.consequence)),
    ...(doubt ? { doubt: toDisplayText(doubt) } : {}),
    ...(harm ? { harm } : {}),
    ...(outages ? { outages } : {}),
    correction: mistake.correction.map((line) =>
      toDisplayText(/^\s*#/.test(line) ? redaction.sentence(line) : redaction.line(line)),
    ),
  }
}

const isEndless = (span: { highMs: number } | string): boolean =>
  typeof span === 'string' || !Number.isFinite(span.highMs)

const deduplicate = <T>(list: readonly T[]): T[] => [
  ...new Map(list.map((item) => [JSON.stringify(item), item])).values(),
]

const getIgnorePatterns = memoizeWeakly(({ text }: SourceFile) => parseIgnoreComments(text))

/** A file with several configurations counts once. */
const listExaminedFiles = (
  analyzersByFile: readonly [SourceFile, ReadonlySet<string>][],
): ExaminedFile[] => {
  const byLocation = groupBy(analyzersByFile, ([{ host, path }]) =>
    JSON.stringify({ ...(host ? { host: toDisplayText(host) } : {}), file: toDisplayText(path) }),
  )

  return [...byLocation].map(([location, group]) => ({
    ...JSON.parse(location),
    programs: [...new Set(group.flatMap(([, names]) => [...names]))],
  }))
}

interface RuleResults {
  site: OpenSite
  mistakes: { rule: string; mistake: Mistake }[]
  failedRules: Unexamined[]
}

const applyRules = (site: OpenSite): RuleResults => {
  for (const analyzer of analyzers) site.read(analyzer)

  const failedRules: Unexamined[] = []
  const mistakes = rules.flatMap((rule) => {
    try {
      return [...rule.check(site)].map((mistake) => ({ rule: rule.id, mistake }))
    } catch (error) {
      failedRules.push({
        what: `rule ${rule.id}`,
        reason: `quorate failed to apply it: ${describeError(error)}`,
      })

      return []
    }
  })

  return { site, mistakes, failedRules }
}

const evaluateMistakes = (
  { site, mistakes }: RuleResults,
  ignore: readonly string[],
  redaction: Redaction,
): EvaluatedMistake[] => {
  const findDoubt = createDoubtFinder(site)
  const files = new Map(
    [...site.outerFiles, ...site.files].map((file) => [`${file.host ?? ''}\0${file.path}`, file]),
  )

  return mistakes.map(({ rule, mistake: reported }) => {
    const { host } = reported
    const findFile = (path: string): SourceFile | undefined => files.get(`${host ?? ''}\0${path}`)
    const file = reported.at && findFile(reported.at.file)
    const doubt = findDoubt(reported, file, rule)

    const machine = site.inventory?.machines.find(({ name }) => name === host)
    const mistake = warnAboutQuotes(
      restateForTemplate({ ...reported, doubt }, findFile, machine),
      file,
    )

    const original = file?.origin ?? file
    const at = mistake.at && { file: original?.path ?? mistake.at.file, line: mistake.at.line }
    const source = original && at && getSourceLines(original)[at.line - 1]
    const patterns = [...ignore, ...(original ? getIgnorePatterns(original) : [])]

    return {
      mistake,
      finding: toFinding(rule, mistake, source, redaction),
      isSilenced: patterns.some((pattern) => matchesIgnorePattern(pattern, { rule, host, at })),
      findFile,
    }
  })
}

interface Coverage {
  examined: [SourceFile, ReadonlySet<string>][]
  unexamined: Unexamined[]
  unrelated: number
  isUnused: boolean
}

const describeCoverage = ({ site, mistakes, failedRules }: RuleResults): Coverage => {
  const gaps = findCoverageGaps(site)
  const followed = listFollowedFiles(site).filter((file) => !site.examined.has(file))
  const { unexamined, unrelated } = findUnrecognisedInput(site, followed)

  const examined: Coverage['examined'] = [
    ...site.files.filter((file) => site.examined.has(file) && !gaps.has(file)),
    ...followed,
  ].map((file) => [file, site.examined.get(file) ?? new Set(['kubernetes'])])

  // An inventory alone does not show that there is a cluster.
  if (site.inventory && examined.length + mistakes.length > 0) {
    examined.push([{ path: site.inventory.path, text: '' }, new Set(['ansible'])])
  }

  const unknowns = [...listSkippedRules(site), ...listOpenQuestions(site)]
  const explained = new Set(unknowns.map(({ what }) => what))
  const skipped = site.unexamined.filter(({ what }) => !explained.has(what))

  return {
    examined,
    unexamined: [...gaps.values(), ...failedRules, ...unknowns, ...skipped, ...unexamined],
    unrelated,
    isUnused: site.doubt !== undefined,
  }
}

/** The sites of inventories share their other files, but each site of unused files has its own. */
const countUnrelated = (coverage: readonly Coverage[]): number => {
  const list = (isUnused: boolean): number[] =>
    coverage.filter((entry) => entry.isUnused === isUnused).map(({ unrelated }) => unrelated)

  return list(true).reduce((sum, count) => sum + count, Math.min(...list(false)))
}

/** A template and what it renders can both have secrets. */
const listQuotableTexts = ({ recognised }: OpenSite): string[] =>
  [...recognised].flatMap(({ text, origin }) =>
    origin?.sourceLines ? [text, origin.text] : (origin?.text ?? text),
  )

/**
 * Runs all rules against the discovered files and cluster. `ignore` holds the `--ignore` patterns.
 * A rule that throws is listed as not examined.
 */
export const analyzeDiscovery = (
  discovery: Discovery,
  ignore: readonly string[] = [],
  apiBackends: readonly string[] = [],
): Analysis => {
  const sites = openSites(withoutByteOrderMarks(discovery), apiBackends)
  const results = sites.map(applyRules)
  const redaction = createRedaction([...new Set(sites.flatMap(listQuotableTexts))])

  const evaluated = results
    .flatMap((result) => evaluateMistakes(result, ignore, redaction))
    .sort((a, b) => bySeriousness(a.finding, b.finding))
  const listFindings = (isSilenced: boolean): Finding[] =>
    deduplicate(
      evaluated.filter((entry) => entry.isSilenced === isSilenced).map((entry) => entry.finding),
    )

  const coverage = results.map(describeCoverage)
  const unrelated = countUnrelated(coverage)
  const unexamined = coverage
    .flatMap((entry) => entry.unexamined)
    .map((entry) => ({
      ...entry,
      what: toDisplayText(entry.what),
      reason: toDisplayText(redaction.sentence(entry.reason)),
    }))

  const diagnosis: Diagnosis = {
    findings: listFindings(false),
    silenced: listFindings(true),
    ...(discovery.api ? { isLive: true } : {}),
    examined: listExaminedFiles(coverage.flatMap((entry) => entry.examined)),
    unexamined: deduplicate(unexamined),
    ...(unrelated > 0 ? { unrelated } : {}),
  }

  return {
    diagnosis,
    mistakes: evaluated,
    hide: redaction,
    markedPaths: listMarkedPaths(discovery),
  }
}

export const diagnoseDiscovery = (
  discovery: Discovery,
  ignore: readonly string[] = [],
): Diagnosis => analyzeDiscovery(discovery, ignore).diagnosis
