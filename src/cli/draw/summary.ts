// Renders the summary at the end of `up` and `apply`: topology, durations, predicted outages,
// checks and next commands.

import { keepsComponents } from '../../features/takeover/model.js'
import { formatElapsed, formatElapsedRange } from '../duration.js'
import type { ApplyResult, BudgetRow } from '../operations.js'
import { displayWidth, padTo, truncateTo } from '../style.js'
import { renderChecksSummary, renderFailedChecks } from './checks.js'
import { renderClientMeasurements } from './client-figures.js'
import { buildPlainMarks } from './marks.js'
import { describeNeededSteps } from './plan.js'
import { drawTopology, type Style } from './topology.js'

const describeOutage = (row: BudgetRow): string => {
  if (row.highMs <= 0) return 'nothing'
  if (!Number.isFinite(row.highMs)) return 'until repaired'
  if (row.lowMs === row.highMs) return formatElapsed(row.highMs)
  if (row.lowMs <= 0) return `up to ${formatElapsed(row.highMs)}`

  return formatElapsedRange(row.lowMs, row.highMs)
}

/** Renders the predicted outages from the timing profile, one failure per line. */
export const renderOutageBudget = (rows: readonly BudgetRow[], style: Style): string[] => {
  const labelWidth = Math.max(...rows.map((row) => displayWidth(row.failure)))
  const timeWidth = Math.max(...rows.map((row) => displayWidth(describeOutage(row))))
  const spaceLeft = style.columns - labelWidth - timeWidth - 8
  return rows.map((row) => {
    const reason = row.because.length <= spaceLeft ? `   ${style.palette.dim(row.because)}` : ''
    return `  ${padTo(row.failure, labelWidth)}   ${padTo(describeOutage(row), timeWidth)}${reason}`.trimEnd()
  })
}

const renderStageTimes = (result: ApplyResult, style: Style): string[] => {
  const { palette, glyphs } = style
  const labelWidth = Math.max(...result.stages.map((stage) => displayWidth(stage.title)))
  const longest = Math.max(1, ...result.stages.map((stage) => stage.ms))
  const timeWidth = Math.max(8, ...result.stages.map((stage) => formatElapsed(stage.ms).length))
  const barWidth = Math.max(8, Math.min(30, style.columns - labelWidth - timeWidth - 8))

  return result.stages.map((stage) => {
    const length = Math.max(stage.ms > 0 ? 1 : 0, Math.round((stage.ms / longest) * barWidth))
    return `  ${padTo(stage.title, labelWidth)}   ${formatElapsed(stage.ms).padStart(timeWidth)}  ${palette.cyan(glyphs.bar.full.repeat(length))}`
  })
}

/** More changes than this indicate a new installation, not a repair, and are not listed. */
const maxListedChanges = 8

/** Renders what a repair found to differ from the cluster file. */
const renderChanges = ({ changes }: ApplyResult, { palette, columns }: Style): string[] => {
  const labelWidth = Math.max(...changes.map(({ step }) => displayWidth(step)))
  return changes.map(({ step, reason }) =>
    truncateTo(`  ${padTo(step, labelWidth)}   ${palette.dim(reason)}`, columns),
  )
}

const renderNextCommands = (
  result: ApplyResult,
  file: string | undefined,
  style: Style,
): string[] => {
  const fileArgument = file === undefined || file === 'cluster.yaml' ? '' : ` ${file}`
  const rows: [string, string][] = [
    [`quorate kubectl${fileArgument ? ` --file${fileArgument}` : ''} get nodes`, 'use the cluster'],
    [`quorate status -w${fileArgument}`, 'watch its state'],
    [`export KUBECONFIG=${result.kubeconfigPath}`, 'for your own kubectl, helm and k9s'],
  ]

  if (result.place === 'lab') {
    rows.push([`quorate down${fileArgument}`, 'delete it'])
  } else if (!keepsComponents(result.cluster)) {
    rows.push([`quorate leave${fileArgument}`, 'remove it from its hosts'])
  }

  const labelWidth = Math.max(...rows.map(([command]) => command.length))
  // Omit the explanations if they would not fit beside the commands.
  if (labelWidth > style.columns - 40) return rows.map(([command]) => `  ${command}`)

  return rows.map(
    ([command, purpose]) => `  ${padTo(command, labelWidth)}   ${style.palette.dim(purpose)}`,
  )
}

const describeOutcome = (result: ApplyResult, failedCheckCount: number): string => {
  const { name } = result.cluster
  const skippedWorkersNote = result.leftOut ? ` without ${result.leftOut.join(', ')}` : ''

  if (result.alreadyUp) return `${name}${skippedWorkersNote} matches its file; nothing to do`
  if (failedCheckCount > 0) return `${name} was built, but some checks fail`

  return `${name} is up${skippedWorkersNote} in ${formatElapsed(result.ms)}`
}

export const renderApplySummary = (
  result: ApplyResult,
  file: string | undefined,
  style: Style,
): string[] => {
  const { palette, glyphs } = style
  const { cluster } = result
  const failedCheckCount = result.checks.filter((check) => check.verdict !== 'True').length
  const sign = failedCheckCount > 0 ? palette.red(glyphs.bad) : palette.green(glyphs.good)
  const headline = describeOutcome(result, failedCheckCount)

  const details = [
    ...(result.alreadyUp || failedCheckCount > 0 ? [formatElapsed(result.ms)] : []),
    `Kubernetes ${cluster.kubernetesVersion}`,
  ]
  if (result.changed > 0) details.push(describeNeededSteps(result.changed))

  const lines = [`${sign} ${palette.bold(headline)}  ${palette.dim(details.join(', '))}`]
  if (result.changes.length > 0 && result.changes.length <= maxListedChanges) {
    lines.push('', palette.bold('What was missing'), ...renderChanges(result, style))
  }
  if (!result.alreadyUp || failedCheckCount > 0) {
    lines.push('', ...drawTopology(cluster, buildPlainMarks(cluster), style))
  }
  if (!result.alreadyUp && result.stages.length > 0) {
    lines.push('', palette.bold('Where the time went'), ...renderStageTimes(result, style))
  }

  if (!result.alreadyUp && result.budget.length > 0) {
    lines.push(
      '',
      `${palette.bold('Predicted outage per failure')} ${palette.dim(`(timing profile ${cluster.timing}; not measured)`)}`,
    )
    lines.push(...renderOutageBudget(result.budget, style))
  }

  if (result.clients?.length) lines.push('', ...renderClientMeasurements(result.clients, style))
  if (result.checks.length > 0) {
    lines.push(
      '',
      renderChecksSummary(result.checks, style, 'necessary checks'),
      ...renderFailedChecks(result.checks, style).map((line) => `  ${line}`),
    )
  }

  lines.push('', palette.bold('Next'), ...renderNextCommands(result, file, style))
  return lines
}
