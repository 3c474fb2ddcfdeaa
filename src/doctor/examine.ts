import { reasonOf } from '../base/reason.js'
import type { Survey } from '../model/survey.js'
import { type Finding, longestOutageMs, type Mistake, severityOf } from './finding.js'
import { printable } from './printable.js'
import type { SourceFile } from './program.js'
import { programs, rules } from './programs.js'
import { type Redaction, redactionFor } from './secrets.js'
import { ignoredIn, namesRule, silences } from './silence.js'
import { nameOf, type OpenSite, openSite, type Unexamined } from './site.js'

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
}

const harms = [undefined, 'cuts-normal-use', 'exposes-data', 'cannot-start']
const compare = <T>(a: T, b: T): number => (a < b ? -1 : a > b ? 1 : 0)

const bySeriousness = (a: Finding, b: Finding): number =>
  compare(harms.indexOf(b.harm), harms.indexOf(a.harm)) ||
  compare(longestOutageMs(b), longestOutageMs(a)) ||
  compare(a.at?.file ?? '', b.at?.file ?? '') ||
  compare(a.host ?? '', b.host ?? '') ||
  compare(a.at?.line ?? 0, b.at?.line ?? 0)

const longestText = 2000
const shown = (text: string): string => printable(text.length > longestText ? `${text.slice(0, longestText)}...` : text)

const presented = (rule: string, mistake: Mistake, source: string | undefined, hide: Redaction): Finding => {
  const { host, at, harm, outages } = mistake
  return {
    rule,
    severity: severityOf(mistake),
    ...(host ? { host: shown(host) } : {}),
    ...(at ? { at: { file: shown(at.file), line: at.line } } : {}),
    ...(source === undefined ? {} : { source: shown(hide.line(source.trim())) }),
    message: shown(hide.sentence(mistake.message)),
    consequence: shown(hide.sentence(mistake.consequence)),
    ...(harm ? { harm } : {}),
    // JSON has no Infinity.
    ...(outages ? { outages: outages.map((one) => (isEndless(one.span) ? { ...one, span: 'until repaired' as const } : one)) } : {}),
    correction: mistake.correction.map((line) => shown(/^\s*#/.test(line) ? hide.sentence(line) : hide.line(line))),
  }
}

const isEndless = (span: { highMs: number } | string): boolean => typeof span === 'string' || !Number.isFinite(span.highMs)

const uniqueBy = <T>(list: readonly T[]): T[] => [...new Map(list.map((one) => [JSON.stringify(one), one])).values()]

const once = <Key, Value>(make: (key: Key) => Value): ((key: Key) => Value) => {
  const made = new Map<Key, Value>()
  return (key) => (made.has(key) ? made : made.set(key, make(key))).get(key) as Value
}

/** Files that no reader knows, and comments that silence nothing. A live host has many files that only serve as evidence. */
const leftOver = (site: OpenSite): Unexamined[] => {
  const live = new Set<string | undefined>(site.survey.hosts.filter((host) => host.live).map((host) => host.name))
  return site.files.flatMap((file) => {
    if (!site.recognised.has(file))
      return live.has(file.host) ? [] : [{ what: nameOf(file), reason: 'doctor has no rules for this kind of file' }]
    return ignoredIn(file.text)
      .filter((pattern) => !rules.some(({ id }) => namesRule(pattern, id)))
      .map((pattern) => ({ what: nameOf(file), reason: `a comment ignores ${pattern}, which is no rule` }))
  })
}

/** Applies all rules to a survey. `ignore` has the patterns of `--ignore`. A rule that fails is named as not examined. */
export const examine = (survey: Survey, ignore: readonly string[] = []): Diagnosis => {
  const site = openSite(survey)
  for (const program of programs) site.read(program)
  const failed: Unexamined[] = []
  const mistakes = rules.flatMap((rule) => {
    try {
      return [...rule.check(site)].map((mistake) => ({ rule: rule.id, mistake }))
    } catch (error) {
      failed.push({ what: `rule ${rule.id}`, reason: `quorate failed to apply it: ${reasonOf(error)}` })
      return []
    }
  })

  const hide = redactionFor([...site.recognised].map((file) => file.text))
  const files = new Map(site.files.map((file) => [`${file.host ?? ''}\0${file.path}`, file]))
  const linesOf = once((file: SourceFile) => file.text.replace(/^\uFEFF/, '').split('\n'))
  const commentsOf = once((file: SourceFile) => ignoredIn(file.text))
  const all = mistakes.map(({ rule, mistake }) => {
    const { host, at } = mistake
    const file = at && files.get(`${host ?? ''}\0${at.file}`)
    return {
      finding: presented(rule, mistake, file && linesOf(file)[at.line - 1], hide),
      isSilenced: [...ignore, ...(file ? commentsOf(file) : [])].some((pattern) => silences(pattern, { rule, host, at })),
    }
  })
  const those = (isSilenced: boolean): Finding[] =>
    uniqueBy(all.filter((one) => one.isSilenced === isSilenced).map((one) => one.finding)).sort(bySeriousness)
  return {
    findings: those(false),
    silenced: those(true),
    ...(survey.api ? { isLive: true } : {}),
    examined: site.files.flatMap((file) => {
      const names = site.examined.get(file)
      return names ? [{ ...(file.host ? { host: shown(file.host) } : {}), file: shown(file.path), programs: [...names] }] : []
    }),
    unexamined: uniqueBy([...failed, ...site.unexamined, ...leftOver(site)]).map(({ what, reason }) => ({
      what: shown(what),
      reason: shown(hide.sentence(reason)),
    })),
  }
}
