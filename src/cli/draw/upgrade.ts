import { groupBy } from '../../base/group-by.js'
import { toMebibytes } from '../../base/quantity.js'
import { plural } from '../../drill/report/format.js'
import { listPlannedSteps, listPlanRounds } from '../../model/plan.js'
import type { PrepareUpgradeResult } from '../../operate/commands/prepare-upgrade.js'
import type { UpgradePlan, UpgradeResult } from '../../operate/commands/upgrade.js'
import { formatElapsed } from '../duration.js'
import { renderBatches } from './batches.js'
import { formatMachineList } from './differences.js'
import { formatCommand, formatKubectlCommand, renderEnding, suggestApplyAgain } from './ending.js'
import { describeNeededSteps, renderConsequences } from './plan.js'
import type { Style } from './topology.js'

export { stdoutStyle } from './stdout-style.js'

/** Renders the versions, and the order in which the machines change. */
export const renderUpgradePlan = (
  { from, to, continues, plan }: UpgradePlan,
  style: Style,
): string[] => {
  const change = from === to ? `Kubernetes stays at ${to}` : `Kubernetes ${from} becomes ${to}`
  const headline = continues ? `continues with the change to ${to}` : change
  const stepCount = listPlannedSteps(plan).filter(
    (step) => step.state === 'todo' && !step.id.startsWith('gate/'),
  ).length

  return [
    `${style.palette.bold(plan.cluster)}: ${headline}, ${plural(stepCount, 'step')}`,
    ...renderBatches(
      listPlanRounds(plan).flatMap(({ batches }) => batches),
      style,
    ),
    ...renderConsequences(plan, style),
  ]
}

/**
 * Renders the result of an upgrade: the measured outage, the snapshot path, and how to roll back.
 */
export const renderUpgradeResult = (
  result: UpgradeResult,
  file: string,
  style: Style,
): string[] => {
  const { cluster, checks, from, to, snapshot, clients, changed, ms, leftOut } = result
  const without = leftOut ? ` without ${formatMachineList(leftOut)}` : ''
  const outcome = `${cluster.name}${without} runs Kubernetes ${to}${changed === 0 ? ' already' : ''}`

  // Somebody whose checks fail needs the way back most, so it is not among the next commands.
  const wayBack = [
    ...(snapshot ? [`Backup from before the upgrade: ${snapshot}`] : []),
    ...(from === to ? [] : [`To return to ${from}: ${formatCommand('upgrade --back', file)}`]),
  ]

  const next = [
    ...suggestApplyAgain(result, file),
    { command: formatKubectlCommand('get nodes', file), purpose: 'show the version of each node' },
  ]

  const details = [formatElapsed(ms), describeNeededSteps(changed)]
  return renderEnding({ outcome, details, paragraphs: [wayBack], clients, checks, next }, style)
}

/** Machines that got the same files share a line, so that a large cluster needs only a few. */
const renderSentFiles = (machines: PrepareUpgradeResult['machines']): string[] => {
  const groups = groupBy(machines, ({ sent }) => sent.join(', '))

  return [...groups].map(([files, group]) => {
    const names = group.map(({ machine }) => machine)
    const subject = names.length > 5 ? plural(names.length, 'machine') : names.join(', ')
    const sentBytes = group.reduce((sum, machine) => sum + machine.sentBytes, 0)

    return files
      ? `  ${subject}: sent ${files} (${toMebibytes(sentBytes)} MiB in total)`
      : `  ${subject}: nothing to send`
  })
}

/** Renders what `upgrade --prepare` has uploaded, and the commands that come next. */
export const renderPreparation = (
  { cluster, from, to, machines, leftOut, ms }: PrepareUpgradeResult,
  { file, back }: { file: string; back: boolean },
  { palette, glyphs }: Style,
): string[] => {
  const remark = from === to ? 'none for another version' : `still runs ${from}`
  const headline = `${cluster} has the files for Kubernetes ${to}, and ${remark}`
  const command = formatCommand(`upgrade ${back ? '--back ' : ''}--to ${to}`, file)
  const skipped = `  ${leftOut.join(', ')}: skipped, no response. Prepare again, or leave it to the upgrade`

  return [
    `${palette.green(glyphs.good)} ${palette.bold(headline)}  ${palette.dim(formatElapsed(ms))}`,
    ...renderSentFiles(machines),
    ...(leftOut.length > 0 ? [skipped] : []),
    '',
    `To run its checks: ${command} --dry-run`,
    `To upgrade:        ${command}`,
  ]
}
