// The core of `quorate doctor`: runs every rule, and turns each reported mistake into a finding,
// which has a severity, is redacted for display, and may be silenced by an ignore pattern.

import { describeError } from '../base/describe-error.js'
import { groupBy } from '../base/group-by.js'
import type { Discovery } from '../model/discovery.js'
import type { SourceFile } from './analyzer.js'
import { analyzers, rules } from './analyzers.js'
import { findCoverageGaps, findUnrecognisedInput } from './coverage-gaps.js'
import { unpackEmbeddedFiles, withOuterPaths } from './embedded/unpack.js'
import { createDoubtFinder } from './evidence.js'
import { type Finding, getLongestOutageMs, getSeverity, type Mistake } from './finding.js'
import { getSourceLines } from './formats/setting.js'
import type { ImpactAssessment } from './impact.js'
import { escapeUnprintable } from './printable.js'
import { createRedaction, type Redaction } from './secrets.js'
import { matchesIgnorePattern, parseIgnoreComments } from './silence.js'
import { openSite, type Unexamined } from './site.js'

export interface ExaminedFile {
  host?: string | undefined
  file: string
  programs: string[]
}

/** The result of `quorate doctor`. It contains no secrets or control characters. */
export interface Diagnosis {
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
}

/** A diagnosis, plus the data needed to build a patch. */
export interface Analysis {
  diagnosis: Diagnosis
  /** The most serious first. */
  mistakes: EvaluatedMistake[]
  fileAt(host: string | undefined, path: string): SourceFile | undefined
  hide: Redaction
}

/** From the least to the most serious. */
const harmsByRank = [undefined, 'cuts-normal-use', 'exposes-data', 'cannot-start']

const compare = <T>(a: T, b: T): number => {
  if (a < b) return -1
  return a > b ? 1 : 0
}

const bySeriousness = (a: Finding, b: Finding): number =>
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

const memoize = <Key, Value>(compute: (key: Key) => Value): ((key: Key) => Value) => {
  const cache = new Map<Key, Value>()
  return (key) => {
    if (!cache.has(key)) cache.set(key, compute(key))
    return cache.get(key) as Value
  }
}

/** A file with several configurations counts once. */
const listExaminedFiles = (
  analyzersByFile: readonly [SourceFile, ReadonlySet<string> | undefined][],
): ExaminedFile[] => {
  const byLocation = groupBy(
    analyzersByFile.filter(([, names]) => names),
    ([{ host, path }]) =>
      JSON.stringify({ ...(host ? { host: toDisplayText(host) } : {}), file: toDisplayText(path) }),
  )

  return [...byLocation].map(([location, group]) => ({
    ...JSON.parse(location),
    programs: [...new Set(group.flatMap(([, names = []]) => [...names]))],
  }))
}

/**
 * Runs all rules against the discovered files and cluster. `ignore` holds the `--ignore` patterns.
 * A rule that throws is listed as not examined.
 */
export const analyzeDiscovery = (
  discovery: Discovery,
  ignore: readonly string[] = [],
  apiBackends: readonly string[] = [],
): Analysis => {
  const site = openSite(unpackEmbeddedFiles(discovery), apiBackends)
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

  const redaction = createRedaction([
    ...new Set([...site.recognised].map((file) => (file.origin ?? file).text)),
  ])
  const files = new Map(site.files.map((file) => [`${file.host ?? ''}\0${file.path}`, file]))
  const fileAt = (host: string | undefined, path: string): SourceFile | undefined =>
    files.get(`${host ?? ''}\0${path}`)

  const getIgnorePatterns = memoize(parseIgnoreComments)
  const findDoubt = createDoubtFinder(site)
  const evaluated = mistakes
    .map(({ rule, mistake: reportedMistake }): EvaluatedMistake => {
      const file = reportedMistake.at && fileAt(reportedMistake.host, reportedMistake.at.file)
      const mistake =
        file && getSeverity(reportedMistake) === 'error'
          ? { ...reportedMistake, doubt: findDoubt(reportedMistake, file) }
          : reportedMistake
      const originalFile = file?.origin ?? file
      const at = mistake.at && {
        file: originalFile?.path ?? mistake.at.file,
        line: mistake.at.line,
      }

      return {
        mistake,
        finding: toFinding(
          rule,
          mistake,
          originalFile && at && getSourceLines(originalFile)[at.line - 1],
          redaction,
        ),
        isSilenced: [...ignore, ...getIgnorePatterns(originalFile?.text ?? '')].some((pattern) =>
          matchesIgnorePattern(pattern, { rule, host: mistake.host, at }),
        ),
      }
    })
    .sort((a, b) => bySeriousness(a.finding, b.finding))

  const listFindings = (isSilenced: boolean): Finding[] =>
    deduplicate(
      evaluated.filter((entry) => entry.isSilenced === isSilenced).map((entry) => entry.finding),
    )

  const gaps = findCoverageGaps(site)
  const { unexamined, unrelated } = findUnrecognisedInput(site)
  const diagnosis: Diagnosis = {
    findings: listFindings(false),
    silenced: listFindings(true),
    ...(discovery.api ? { isLive: true } : {}),
    examined: listExaminedFiles(
      site.files.filter((file) => !gaps.has(file)).map((file) => [file, site.examined.get(file)]),
    ),
    unexamined: deduplicate(
      [...gaps.values(), ...failedRules, ...site.unexamined, ...unexamined].map((entry) => ({
        ...entry,
        what: toDisplayText(entry.what),
        reason: toDisplayText(redaction.sentence(entry.reason)),
      })),
    ),
    ...(unrelated > 0 ? { unrelated } : {}),
  }

  return { diagnosis, mistakes: evaluated, fileAt, hide: redaction }
}

export const diagnoseDiscovery = (
  discovery: Discovery,
  ignore: readonly string[] = [],
): Diagnosis => analyzeDiscovery(discovery, ignore).diagnosis
