import { keepsPrograms } from '../../features/takeover/model.js'
import { duration, durationRange } from '../duration.js'
import { cutTo, padTo, widthOf } from '../style.js'
import type { ApplyResult, BudgetRow } from '../verbs.js'
import { brokenChecks, checksLine } from './claims.js'
import { clientLines } from './client-figures.js'
import { plainMarks } from './marks.js'
import { neededText } from './plan.js'
import { drawTopology, type Style } from './topology.js'

const gap = (row: BudgetRow): string => {
  if (row.highMs <= 0) return 'nothing'
  if (!Number.isFinite(row.highMs)) return 'until repaired'
  if (row.lowMs === row.highMs) return duration(row.highMs)
  if (row.lowMs <= 0) return `up to ${duration(row.highMs)}`

  return durationRange(row.lowMs, row.highMs)
}

/** Predicted outages from the timing profile, one failure per line. */
export const budgetLines = (rows: readonly BudgetRow[], style: Style): string[] => {
  const left = Math.max(...rows.map((row) => widthOf(row.failure)))
  const middle = Math.max(...rows.map((row) => widthOf(gap(row))))
  const room = style.columns - left - middle - 8
  return rows.map((row) => {
    const because = row.because.length <= room ? `   ${style.palette.dim(row.because)}` : ''
    return `  ${padTo(row.failure, left)}   ${padTo(gap(row), middle)}${because}`.trimEnd()
  })
}

const stageLines = (result: ApplyResult, style: Style): string[] => {
  const { palette, glyphs } = style
  const left = Math.max(...result.stages.map((stage) => widthOf(stage.title)))
  const longest = Math.max(1, ...result.stages.map((stage) => stage.ms))
  const middle = Math.max(8, ...result.stages.map((stage) => duration(stage.ms).length))
  const wide = Math.max(8, Math.min(30, style.columns - left - middle - 8))

  return result.stages.map((stage) => {
    const length = Math.max(stage.ms > 0 ? 1 : 0, Math.round((stage.ms / longest) * wide))
    return `  ${padTo(stage.title, left)}   ${duration(stage.ms).padStart(middle)}  ${palette.cyan(glyphs.bar.full.repeat(length))}`
  })
}

/** With more changes, everything was new. */
const fewChanges = 8

/** After a repair: the differences from the file. */
const changeLines = ({ changes }: ApplyResult, { palette, columns }: Style): string[] => {
  const left = Math.max(...changes.map(({ step }) => widthOf(step)))
  return changes.map(({ step, reason }) =>
    cutTo(`  ${padTo(step, left)}   ${palette.dim(reason)}`, columns),
  )
}

const nextLines = (result: ApplyResult, file: string | undefined, style: Style): string[] => {
  const name = file === undefined || file === 'cluster.yaml' ? '' : ` ${file}`
  const rows: [string, string][] = [
    [`quorate kubectl${name ? ` --file${name}` : ''} get nodes`, 'use the cluster'],
    [`quorate status -w${name}`, 'watch its state'],
    [`export KUBECONFIG=${result.kubeconfigPath}`, 'for your own kubectl, helm and k9s'],
  ]

  if (result.place === 'lab') {
    rows.push([`quorate down${name}`, 'delete it'])
  } else if (!keepsPrograms(result.cluster)) {
    rows.push([`quorate leave${name}`, 'remove it from its hosts'])
  }

  const left = Math.max(...rows.map(([command]) => command.length))
  if (left > style.columns - 40) return rows.map(([command]) => `  ${command}`)

  return rows.map(([command, why]) => `  ${padTo(command, left)}   ${style.palette.dim(why)}`)
}

/**
 * The page at the end of up and apply: topology, durations, predicted outages, checks, next
 * commands.
 */
export const summaryLines = (
  result: ApplyResult,
  file: string | undefined,
  style: Style,
): string[] => {
  const { palette, glyphs } = style
  const { cluster } = result
  const broken = result.checks.filter((check) => check.verdict !== 'True').length
  const sign = broken > 0 ? palette.red(glyphs.bad) : palette.green(glyphs.good)
  const without = result.leftOut ? ` without ${result.leftOut.join(', ')}` : ''

  const what = result.alreadyUp
    ? `${cluster.name}${without} matches its file; nothing to do`
    : broken > 0
      ? `${cluster.name} was built, but some checks fail`
      : `${cluster.name} is up${without} in ${duration(result.ms)}`

  const facts = [
    ...(result.alreadyUp || broken > 0 ? [duration(result.ms)] : []),
    `Kubernetes ${cluster.kubernetesVersion}`,
  ]
  if (result.changed > 0) facts.push(neededText(result.changed))

  const lines = [`${sign} ${palette.bold(what)}  ${palette.dim(facts.join(', '))}`]
  if (result.changes.length > 0 && result.changes.length <= fewChanges) {
    lines.push('', palette.bold('What was missing'), ...changeLines(result, style))
  }
  if (!result.alreadyUp || broken > 0) {
    lines.push('', ...drawTopology(cluster, plainMarks(cluster), style))
  }
  if (!result.alreadyUp && result.stages.length > 0) {
    lines.push('', palette.bold('Where the time went'), ...stageLines(result, style))
  }

  if (!result.alreadyUp && result.budget.length > 0) {
    lines.push(
      '',
      `${palette.bold('Predicted outage per failure')} ${palette.dim(`(timing profile ${cluster.timing}; not measured)`)}`,
    )
    lines.push(...budgetLines(result.budget, style))
  }

  if (result.clients?.length) lines.push('', ...clientLines(result.clients, style))
  if (result.checks.length > 0) {
    lines.push(
      '',
      checksLine(result.checks, style, 'necessary checks'),
      ...brokenChecks(result.checks, style).map((line) => `  ${line}`),
    )
  }

  lines.push('', palette.bold('Next'), ...nextLines(result, file, style))
  return lines
}
