import { groupBy } from '../base/group-by.js'
import { describeError } from '../base/reason.js'
import type { Discovery } from '../model/survey.js'
import { unpacked, withOuterPaths } from './embedded/unpack.js'
import { doubtsIn } from './evidence.js'
import { type Finding, longestOutageMs, type Mistake, severityOf } from './finding.js'
import { linesOf } from './formats/setting.js'
import { gapsIn, leftOverIn } from './left-over.js'
import { printable } from './printable.js'
import type { SourceFile } from './program.js'
import { programs, rules } from './programs.js'
import { type Redaction, redactionFor } from './secrets.js'
import { ignoredIn, silences } from './silence.js'
import { openSite, type Unexamined } from './site.js'

export interface ExaminedFile {
  host?: string | undefined
  file: string
  programs: string[]
}

/** Contains no secret and no control character. */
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
}

export interface Evaluated {
  /** As its rule has reported it, with the passwords of the file. */
  mistake: Mistake
  finding: Finding
  isSilenced: boolean
}

/** A diagnosis, and what a patch needs besides. */
export interface Examination {
  diagnosis: Diagnosis
  /** The most serious first. */
  judged: Evaluated[]
  fileAt(host: string | undefined, path: string): SourceFile | undefined
  hide: Redaction
}

const harms = [undefined, 'cuts-normal-use', 'exposes-data', 'cannot-start']
const compare = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0)

const bySeriousness = (a: Finding, b: Finding): number =>
  compare(a.doubt !== undefined, b.doubt !== undefined) ||
  compare(harms.indexOf(b.harm), harms.indexOf(a.harm)) ||
  compare(longestOutageMs(b), longestOutageMs(a)) ||
  compare(a.at?.file ?? '', b.at?.file ?? '') ||
  compare(a.host ?? '', b.host ?? '') ||
  compare(a.at?.line ?? 0, b.at?.line ?? 0)

const longestText = 2000

const shown = (text: string): string =>
  printable(withOuterPaths(text.length > longestText ? `${text.slice(0, longestText)}...` : text))

const presented = (
  rule: string,
  mistake: Mistake,
  source: string | undefined,
  hide: Redaction,
): Finding => {
  const { host, at, harm, outages, doubt } = mistake
  return {
    rule,
    severity: severityOf(mistake),
    ...(host ? { host: shown(host) } : {}),
    ...(at ? { at: { file: shown(at.file), line: at.line } } : {}),
    ...(source === undefined ? {} : { source: shown(hide.line(source.trim())) }),
    message: shown(hide.sentence(mistake.message)),
    consequence: shown(hide.sentence(mistake.consequence)),
    ...(doubt ? { doubt: shown(doubt) } : {}),
    ...(harm ? { harm } : {}),
    // JSON has no Infinity.
    ...(outages
      ? {
          outages: outages.map((outage) =>
            isEndless(outage.span) ? { ...outage, span: 'until repaired' as const } : outage,
          ),
        }
      : {}),
    correction: mistake.correction.map((line) =>
      shown(/^\s*#/.test(line) ? hide.sentence(line) : hide.line(line)),
    ),
  }
}

const isEndless = (span: { highMs: number } | string): boolean =>
  typeof span === 'string' || !Number.isFinite(span.highMs)

const uniqueBy = <T>(list: readonly T[]): T[] => [
  ...new Map(list.map((one) => [JSON.stringify(one), one])).values(),
]

const once = <Key, Value>(make: (key: Key) => Value): ((key: Key) => Value) => {
  const made = new Map<Key, Value>()
  return (key) => (made.has(key) ? made : made.set(key, make(key))).get(key) as Value
}

/** A file with several configurations counts once. */
const examinedFiles = (
  all: readonly [SourceFile, ReadonlySet<string> | undefined][],
): ExaminedFile[] => {
  const byPlace = groupBy(
    all.filter(([, names]) => names),
    ([{ host, path }]) =>
      JSON.stringify({ ...(host ? { host: shown(host) } : {}), file: shown(path) }),
  )

  return [...byPlace].map(([place, same]) => ({
    ...JSON.parse(place),
    programs: [...new Set(same.flatMap(([, names = []]) => [...names]))],
  }))
}

/**
 * Applies all rules to a survey. `ignore` has the patterns of `--ignore`. A rule that fails is
 * named as not examined.
 */
export const examination = (
  discovery: Discovery,
  ignore: readonly string[] = [],
  apiBackends: readonly string[] = [],
): Examination => {
  const site = openSite(unpacked(discovery), apiBackends)
  for (const program of programs) site.read(program)

  const failed: Unexamined[] = []
  const mistakes = rules.flatMap((rule) => {
    try {
      return [...rule.check(site)].map((mistake) => ({ rule: rule.id, mistake }))
    } catch (error) {
      failed.push({
        what: `rule ${rule.id}`,
        reason: `quorate failed to apply it: ${describeError(error)}`,
      })

      return []
    }
  })

  const hide = redactionFor([
    ...new Set([...site.recognised].map((file) => (file.origin ?? file).text)),
  ])
  const files = new Map(site.files.map((file) => [`${file.host ?? ''}\0${file.path}`, file]))
  const fileAt = (host: string | undefined, path: string): SourceFile | undefined =>
    files.get(`${host ?? ''}\0${path}`)

  const commentsOf = once(ignoredIn)
  const doubtOf = doubtsIn(site)
  const judged = mistakes
    .map(({ rule, mistake: reported }): Evaluated => {
      const file = reported.at && fileAt(reported.host, reported.at.file)
      const mistake =
        file && severityOf(reported) === 'error'
          ? { ...reported, doubt: doubtOf(reported, file) }
          : reported
      const written = file?.origin ?? file
      const at = mistake.at && { file: written?.path ?? mistake.at.file, line: mistake.at.line }

      return {
        mistake,
        finding: presented(rule, mistake, written && at && linesOf(written)[at.line - 1], hide),
        isSilenced: [...ignore, ...commentsOf(written?.text ?? '')].some((pattern) =>
          silences(pattern, { rule, host: mistake.host, at }),
        ),
      }
    })
    .sort((a, b) => bySeriousness(a.finding, b.finding))

  const those = (isSilenced: boolean): Finding[] =>
    uniqueBy(judged.filter((one) => one.isSilenced === isSilenced).map((one) => one.finding))

  const gaps = gapsIn(site)
  const { unexamined, unrelated } = leftOverIn(site)
  const diagnosis: Diagnosis = {
    findings: those(false),
    silenced: those(true),
    ...(discovery.api ? { isLive: true } : {}),
    examined: examinedFiles(
      site.files.filter((file) => !gaps.has(file)).map((file) => [file, site.examined.get(file)]),
    ),
    unexamined: uniqueBy(
      [...gaps.values(), ...failed, ...site.unexamined, ...unexamined].map((one) => ({
        ...one,
        what: shown(one.what),
        reason: shown(hide.sentence(one.reason)),
      })),
    ),
    ...(unrelated > 0 ? { unrelated } : {}),
  }

  return { diagnosis, judged, fileAt, hide }
}

export const examine = (discovery: Discovery, ignore: readonly string[] = []): Diagnosis =>
  examination(discovery, ignore).diagnosis
