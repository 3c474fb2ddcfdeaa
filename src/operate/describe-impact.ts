// Puts predicted outages into words, for `quorate doctor` and the dashboard. The dashboard's page
// imports this file too.

import { groupBy } from '../base/group-by.js'
import { joinNames } from '../base/join-names.js'
import { formatInteger, plural } from '../drill/report/format.js'
import type { OutageCase, OutageDomain, OutageGroup, PredictedOutage } from '../model/outage.js'

/** Names the first few, and counts the others: "a, b, c and 4 more". */
export const formatNames = (names: readonly string[], maxNames: number): string => {
  if (names.length <= maxNames) return names.join(', ')
  return `${names.slice(0, maxNames).join(', ')} and ${formatInteger(names.length - maxNames)} more`
}

export const groupTitles: Readonly<Record<OutageGroup, string>> = {
  'control-plane': 'The control plane fails',
  'stays-down': 'Stays down',
  'loses-majority': 'Loses its majority',
  returns: 'Back after a time',
  unknown: 'Unknown',
  'keeps-serving': 'Keeps serving',
}

export const isWarning = ({ group }: { group: OutageGroup }): boolean => group !== 'keeps-serving'

/** A replacement still has to start, so minutes are precise enough. */
const formatWait = (ms: number): string =>
  ms < 120_000 ? `${Math.round(ms / 1000)} s` : `${Math.round(ms / 60_000)} min`

/** Such as "stays down" or "back after 6 min". */
export const describeOutcome = ({ group, afterMs }: OutageCase): string =>
  afterMs === undefined ? groupTitles[group].toLowerCase() : `back after ${formatWait(afterMs)}`

/** Leaves an IP address as it is. */
export const removeSuffix = (nodeName: string): string => nodeName.replace(/\.\D.*/, '')

export interface Wording {
  /** All failure domains of the prediction. */
  domains: readonly OutageDomain[]
  /** How many nodes, zones or other things a list names. */
  maxNames: number
  /** Whether nodes are named without their DNS domain. */
  omitsSuffix?: boolean
}

/** Such as "w-1, zone a", or "any node" if it has all of several. */
export const formatDomains = (domains: readonly OutageDomain[], wording: Wording): string =>
  [...groupBy(domains, ({ type }) => type)]
    .sort(([a], [b]) => Number(b === 'node') - Number(a === 'node'))
    .map(([type, group]) => {
      const names = [...new Set(group.map(({ name }) => name))]
      const isAll =
        names.length > 1 &&
        names.length === wording.domains.filter((domain) => domain.type === type).length
      if (isAll) return type === 'label' ? 'any value' : `any ${type}`

      const isShort = type === 'node' && wording.omitsSuffix
      const list = formatNames(isShort ? names.map(removeSuffix) : names, wording.maxNames)
      return type === 'zone' ? `${names.length > 1 ? 'zones' : 'zone'} ${list}` : list
    })
    .join(', ')

const formatKind = (names: readonly string[], noun: string, maxNames: number): string[] => {
  const distinct = [...new Set(names)]
  if (distinct.length === 0) return []
  if (distinct.length > maxNames) return [plural(distinct.length, noun)]

  return [`${noun}${distinct.length > 1 ? 's' : ''} ${distinct.join(', ')}`]
}

/** What fails with a workload, such as "DNS" or "9 webhooks". Up to `maxNames` are named. */
export const listCompanions = (
  { functions, services, dependents }: OutageCase,
  maxNames: number,
): string[] => {
  const listNames = (kind: string): string[] =>
    functions.filter((lost) => lost.kind === kind).map(({ name }) => name)

  return [
    ...(listNames('dns').length > 0 ? ['DNS'] : []),
    ...formatKind(listNames('admission-webhook'), 'webhook', maxNames),
    ...formatKind(listNames('aggregated-api'), 'aggregated API', maxNames),
    ...formatKind(services, 'Service', maxNames),
    ...formatKind(dependents, 'workload', Math.max(1, maxNames)),
  ]
}

const formatCompanions = (companions: readonly string[]): string[] =>
  companions.length > 0 ? [`takes down ${joinNames(companions)}`] : []

/** All that is known about one case, without its domains. */
export const describeCase = (item: OutageCase, maxNames: number): string =>
  [
    `${describeOutcome(item)}: ${item.cause}`,
    ...formatCompanions(listCompanions(item, maxNames)),
  ].join('; ')

export interface OutageLine {
  /** The domains that cause the outcome of its group. */
  domains: string
  /** The cause or the time, what else fails, and what other domains do. */
  text: string
  fixes: readonly string[]
}

/** What follows the name of a workload on its line. It omits Services, which most workloads have. */
export const describeOutage = ({ cases }: PredictedOutage, wording: Wording): OutageLine => {
  const byGroup = groupBy(cases, ({ group }) => group)

  const [line, ...milderLines] = [...byGroup.values()].flatMap((equal, index) => {
    const [first] = equal
    if (!first || (index > 0 && !isWarning(first))) return []

    const slowest = equal.reduce((a, b) => ((b.afterMs ?? 0) > (a.afterMs ?? 0) ? b : a))
    const domains = equal.flatMap((item) => item.domains)
    return { first, outcome: describeOutcome(slowest), domains: formatDomains(domains, wording) }
  })
  if (!line) return { domains: '', text: '', fixes: [] }

  const { first, outcome, domains } = line
  const milder = milderLines.map((other) =>
    other.first.group === 'unknown'
      ? `unknown with ${other.domains}: ${other.first.cause}`
      : `${other.outcome} with ${other.domains}`,
  )
  const parts = [
    first.afterMs === undefined ? first.cause : outcome.replace('back ', ''),
    ...formatCompanions(listCompanions({ ...first, services: [] }, 0)),
    ...milder,
  ]

  return { domains, text: parts.join('; '), fixes: first.fixes }
}

const countPhrases: readonly [OutageGroup, one: string, several: string][] = [
  ['stays-down', 'stays down', 'stay down'],
  ['loses-majority', 'loses its majority', 'lose their majority'],
  ['returns', 'is back after a time', 'are back after a time'],
]

const isWorkload = ({ kind }: PredictedOutage): boolean => kind !== undefined

/** Such as ["2 workloads stay down", "1 is back after a time"]. Omits what is unknown. */
export const countWorkloads = (outages: readonly PredictedOutage[]): string[] =>
  countPhrases
    .map(([group, one, several]) => {
      const { length } = outages.filter((outage) => isWorkload(outage) && outage.group === group)
      return { count: length, phrase: length === 1 ? one : several }
    })
    .filter(({ count }) => count > 0)
    .map(({ count, phrase }, index) =>
      index === 0 ? `${plural(count, 'workload')} ${phrase}` : `${formatInteger(count)} ${phrase}`,
    )

/** Such as ["control plane", "2 workloads"]. */
export const listUnknowns = (outages: readonly PredictedOutage[]): string[] => {
  const unknown = outages.filter(({ group }) => group === 'unknown')
  const workloadCount = unknown.filter(isWorkload).length

  return [
    ...new Set(unknown.filter((outage) => !isWorkload(outage)).map(({ name }) => name)),
    ...(workloadCount > 0 ? [plural(workloadCount, 'workload')] : []),
  ]
}

/** Undefined for a workload, and for what is unknown. */
export const describeCommonCause = (outage: PredictedOutage): string | undefined => {
  if (outage.group === 'control-plane') return 'the control plane fails'
  return outage.group === 'stays-down' && !isWorkload(outage)
    ? `${outage.name} stays down`
    : undefined
}

/** One line for outages that each have only the case of one domain. */
export const summarizeDomain = (outages: readonly PredictedOutage[]): string => {
  const isDnsLost = outages.some(({ cases }) =>
    cases.some(({ functions }) => functions.some(({ kind }) => kind === 'dns')),
  )
  const unknowns = listUnknowns(outages)

  const phrases = [
    ...outages.map(describeCommonCause),
    isDnsLost && 'DNS fails',
    countWorkloads(outages).join(', '),
    unknowns.length > 0 && `unknown: ${unknowns.join(', ')}`,
  ]
  return phrases.filter(Boolean).join('; ') || 'every workload keeps serving'
}

export const describeLimitation = (
  { message, subjects }: { message: string; subjects: readonly string[] },
  maxNames: number,
): string => (subjects.length > 0 ? `${message} (${formatNames(subjects, maxNames)})` : message)

/** Numbers the distinct fixes from 1, in the order of their first use. */
export const numberFixes = (users: readonly { fixes: readonly string[] }[]): Map<string, number> =>
  new Map([...new Set(users.flatMap(({ fixes }) => fixes))].map((fix, index) => [fix, index + 1]))

/** Such as " [1,3]". Empty without fixes. */
export const formatFixNumbers = (
  fixes: readonly string[],
  numbers: ReadonlyMap<string, number>,
): string => (fixes.length > 0 ? ` [${fixes.map((fix) => numbers.get(fix)).join()}]` : '')
