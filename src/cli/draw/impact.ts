// Renders the section of `quorate doctor` that says what goes down if a node or a zone fails.

import { groupBy } from '../../base/group-by.js'
import { joinNames } from '../../base/join-names.js'
import type { ImpactAssessment } from '../../doctor/impact.js'
import { formatInteger, plural } from '../../drill/report/format.js'
import type { FailureDomain } from '../../impact/report.js'
import { controlPlaneName, type OutageGroup, type PredictedOutage } from '../../model/outage.js'
import {
  countWorkloads,
  describeCase,
  describeCommonCause,
  describeLimitation,
  describeOutage,
  formatDomains,
  formatFixNumbers,
  groupTitles,
  isWarning,
  listUnknowns,
  numberFixes,
  type OutageLine,
  removeSuffix,
  type Wording,
} from '../../operate/describe-impact.js'
import { wrapLines } from '../help.js'
import { displayWidth, type Palette, padTo } from '../style.js'

export interface Layout {
  palette: Palette
  columns: number
}

interface Row extends OutageLine {
  outage: PredictedOutage
  /** The line without the zones of the nodes that it names, for where room is short. */
  shorter: OutageLine
}

const colours: Readonly<Record<OutageGroup, keyof Palette>> = {
  'control-plane': 'red',
  'stays-down': 'red',
  'loses-majority': 'red',
  returns: 'yellow',
  unknown: 'yellow',
  'keeps-serving': 'green',
}

const maxNames = 2

/** Wraps a text after a prefix. Its further lines are indented by `indent` columns. */
export const renderHanging = (
  prefix: string,
  text: string,
  indent: number,
  columns: number,
): string[] => {
  const placeholder = '\0'.repeat(Math.max(1, displayWidth(prefix) - indent))
  const [first = '', ...rest] = wrapLines(`${placeholder} ${text}`, Math.max(30, columns - indent))

  return [
    prefix + first.slice(placeholder.length),
    ...rest.map((line) => ' '.repeat(indent) + line),
  ]
}

const getWording = (impact: ImpactAssessment): Wording => {
  const domains = impact.domains.map(({ domain }) => domain)
  const nodes = domains.filter(({ type }) => type === 'node')
  const shortNames = new Set(nodes.map(({ name }) => removeSuffix(name)))

  return { domains, maxNames, omitsSuffix: shortNames.size === nodes.length }
}

/** What fails with a node also fails with its zone, so that zone tells nothing new. */
const withoutImpliedZones = (
  outage: PredictedOutage,
  zonesByNode: ReadonlyMap<string, string>,
): PredictedOutage => {
  const cases = outage.cases.map((item) => {
    const implied = outage.cases
      .filter(({ group }) => group === item.group)
      .flatMap(({ domains }) => domains)
      .flatMap(({ type, name }) => (type === 'node' ? zonesByNode.get(name) : []))

    const domains = item.domains.filter(
      ({ type, name }) => type !== 'zone' || !implied.includes(name),
    )
    return { ...item, domains }
  })

  const remaining = cases.filter(({ domains }) => domains.length > 0)
  return remaining.length > 0 ? { ...outage, cases: remaining } : outage
}

const toRows = (outages: readonly PredictedOutage[], impact: ImpactAssessment): Row[] => {
  const wording = getWording(impact)
  const zonesByNode = new Map(
    impact.domains
      .filter(({ domain }) => domain.type === 'zone')
      .flatMap(({ domain, nodes }) => nodes.map((node) => [node, domain.name] as const)),
  )

  return outages.map((outage) => ({
    outage,
    ...describeOutage(outage, wording),
    shorter: describeOutage(withoutImpliedZones(outage, zonesByNode), wording),
  }))
}

const renderTitle = ({ domains: [first] }: ImpactAssessment, { palette }: Layout): string =>
  palette.bold(
    first?.domain.type === 'label'
      ? `If all nodes with the same ${first.domain.label} fail`
      : 'If a node or a zone fails',
  )

const renderHeading = (group: OutageGroup, impact: ImpactAssessment, layout: Layout): string => {
  const { palette } = layout
  const isAssumed = impact.limitations.some(({ reason }) => reason === 'assumed-timing')
  const remark = group === 'returns' && isAssumed ? " (if Kubernetes' timing is the default)" : ''

  return palette.bold(palette[colours[group]](groupTitles[group])) + remark
}

/** A fix can end with a command. It gets a line of its own, so that it can be copied. */
const renderFixes = (numbers: ReadonlyMap<string, number>, layout: Layout): string[] => {
  const { palette, columns } = layout
  const lines = [...numbers].flatMap(([fix, number]) => {
    const [advice = '', ...commands] = fix.split(/(?<= run:) /)
    return [
      ...renderHanging(`  [${number}]`, advice, 6, columns),
      ...commands.map((command) => `      ${palette.green(command)}`),
    ]
  })

  return lines.length > 0 ? [palette.bold('Fixes'), ...lines] : []
}

/** Aligns the names of a group, unless that costs lines or zones. */
const renderRows = (
  rows: readonly Row[],
  numbers: ReadonlyMap<string, number>,
  { palette, columns }: Layout,
): string[] => {
  const renderLine = (name: string, { domains, text, fixes }: OutageLine): string[] => {
    const details = `${domains ? `${domains}: ` : ''}${text}${formatFixNumbers(fixes, numbers)}`
    return renderHanging(`  ${name} `, details, 6, columns)
  }

  const render = (nameWidth: number): string[] =>
    rows.flatMap((row) => {
      const name = padTo(palette.cyan(row.outage.name), nameWidth)
      const [whole, shorter] = [renderLine(name, row), renderLine(name, row.shorter)]
      return shorter.length < whole.length ? shorter : whole
    })

  const aligned = render(Math.max(...rows.map(({ outage }) => displayWidth(outage.name))))
  const compact = render(0)
  const listWords = (lines: readonly string[]): string => lines.join(' ').replace(/ +/g, ' ')
  const isEquivalent = aligned.length <= compact.length && listWords(aligned) === listWords(compact)

  return isEquivalent ? aligned : compact
}

/** One line, with as many names as fit. */
const renderOmitted = (
  prefix: string,
  outages: readonly PredictedOutage[],
  { columns }: Layout,
): string => {
  const names = outages.slice(0, columns).map(({ name }) => name)
  const format = (count: number): string =>
    `${prefix}: ${names.slice(0, count).join(', ')}${count < outages.length ? ', ...' : ''}`

  const count = names.findIndex((_, index) => displayWidth(format(index + 1)) > columns)
  return count === 0 ? prefix : format(count < 0 ? names.length : count)
}

/** Shows the rows, which are the first of their groups, and counts the other outages. */
const renderGroups = (impact: ImpactAssessment, rows: readonly Row[], layout: Layout): string[] => {
  const numbers = numberFixes(rows)
  const byGroup = groupBy((impact.outages ?? []).filter(isWarning), ({ group }) => group)

  const groups = [...byGroup].flatMap(([group, members]) => {
    const shown = rows.filter(({ outage }) => outage.group === group)
    const omitted = members.slice(shown.length)
    const total = formatInteger(omitted.length)
    if (shown.length === 0) {
      const title = layout.palette.bold(layout.palette[colours[group]](groupTitles[group]))
      return renderOmitted(`${title} (${total}, see --verbose)`, omitted, layout)
    }

    return [
      renderHeading(group, impact, layout),
      ...renderRows(shown, numbers, layout),
      ...(omitted.length > 0
        ? [renderOmitted(`  and ${total} more (see --verbose)`, omitted, layout)]
        : []),
    ]
  })

  return [renderTitle(impact, layout), ...groups, ...renderFixes(numbers, layout), '']
}

/**
 * One entry for each workload that is at risk, as many as fit into `maxLines`. Those that are left
 * out are the least bad, and never the control plane. Empty if nothing is at risk.
 */
export const renderImpact = (
  impact: ImpactAssessment,
  layout: Layout,
  maxLines: number,
): string[] => {
  const isShown = (outage: PredictedOutage, index: number, count: number): boolean =>
    index < count || outage.name === controlPlaneName

  const warnings = (impact.outages ?? []).filter(isWarning)
  const candidates = warnings.filter((outage, index) => isShown(outage, index, maxLines))
  const rows = toRows(candidates, impact)
  if (rows.length === 0) return []

  const render = (count: number): string[] =>
    renderGroups(
      impact,
      rows.filter(({ outage }, index) => isShown(outage, index, count)),
      layout,
    )

  // Searches by bisection for the most rows that fit. The worst one is shown in any case.
  let [fitting, tooMany] = [1, rows.length + 1]
  while (tooMany - fitting > 1) {
    const count = Math.floor((fitting + tooMany) / 2)
    if (render(count).length <= maxLines) fitting = count
    else tooMany = count
  }

  return render(fitting)
}

/** Every case of every workload, also of those that keep serving, and all assumptions. */
export const renderWholeImpact = (impact: ImpactAssessment, layout: Layout): string[] => {
  const { palette, columns } = layout
  const { outages = [], limitations } = impact
  const wording = { ...getWording(impact), maxNames: Infinity, omitsSuffix: false }
  const numbers = numberFixes(outages.flatMap(({ cases }) => cases))

  const renderOutage = ({ kind, name, cases }: PredictedOutage): string[] => [
    `  ${palette.cyan(kind ? `${kind} ${name}` : name)}`,
    ...cases.flatMap((item) => {
      const domains = item.domains.length > 0 ? `${formatDomains(item.domains, wording)}: ` : ''
      const text = domains + describeCase(item, Infinity) + formatFixNumbers(item.fixes, numbers)
      return wrapLines(text, Math.max(30, columns - 6)).map(
        (line, index) => ' '.repeat(index === 0 ? 4 : 6) + line,
      )
    }),
  ]

  const assumptions = limitations.flatMap((limitation) =>
    renderHanging('  -', describeLimitation(limitation, Infinity), 4, columns),
  )
  const lines = [
    ...[...groupBy(outages, ({ group }) => group)].flatMap(([group, members]) => [
      renderHeading(group, impact, layout),
      ...members.flatMap(renderOutage),
    ]),
    ...renderFixes(numbers, layout),
    ...(assumptions.length > 0 ? [palette.bold('Limits of the prediction'), ...assumptions] : []),
  ]

  return lines.length > 0 ? [renderTitle(impact, layout), ...lines, ''] : []
}

const countDomains = (domains: readonly FailureDomain[]): string[] =>
  [...groupBy(domains, ({ type }) => type).values()].map((group) =>
    group[0]?.type === 'label'
      ? `${plural(group.length, 'value')} of ${group[0].label}`
      : plural(group.length, group[0]?.type ?? ''),
  )

/** The sentences that end the output. They claim no more than was examined. */
export const formatImpactVerdict = (impact: ImpactAssessment): string => {
  const { domains, outages = [], unexamined } = impact
  if (domains.length === 0) return 'Workloads were not examined.'

  const wording = getWording(impact)
  const commonCauses = outages.flatMap((outage) => {
    const cause = describeCommonCause(outage)
    return cause ? `Without ${describeOutage(outage, wording).domains}, ${cause}.` : []
  })

  const counts = countWorkloads(outages)
  const unknowns = listUnknowns(outages)
  const isComplete = unexamined.length === 0 && unknowns.every((name) => name === controlPlaneName)

  const verb = isComplete ? 'goes down' : 'is known to go down'
  const totals = joinNames(countDomains(wording.domains))
  const isHarmless = commonCauses.length + counts.length === 0

  return [
    ...commonCauses,
    ...(counts.length > 0 ? [`Depending on what fails, ${joinNames(counts)}.`] : []),
    ...(isHarmless ? [`No workload ${verb} with any one of ${totals}.`] : []),
    ...(unknowns.length > 0 ? [`Unknown: ${unknowns.join(', ')}.`] : []),
    ...(unexamined.length > 0 ? ['Workloads were examined only in part.'] : []),
  ].join(' ')
}
