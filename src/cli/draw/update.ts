import { groupBy } from '../../base/group-by.js'
import { plural } from '../../drill/report/format.js'
import type { UpdatePlan, UpdateResult } from '../../operate/commands/update/update.js'
import { formatElapsed } from '../duration.js'
import { renderBatches } from './batches.js'
import { formatMachineList, maxMachineNames } from './differences.js'
import { renderEnding, suggestStatus } from './ending.js'
import { renderConsequences } from './plan.js'
import type { Style } from './topology.js'

export { stdoutStyle } from './stdout-style.js'

const describeUpToDate = ({
  cluster,
  component,
}: Pick<UpdateResult, 'cluster' | 'component'>): string =>
  `${cluster}: nothing to do, there is no newer version for ${component}`

/**
 * One line for each machine: `lb-1  haproxy 2.6.12-1 becomes 2.6.12-2`. Many machines get one line
 * for each change.
 */
const renderVersions = ({ updates }: Pick<UpdateResult, 'updates'>): string[] => {
  if (updates.length > maxMachineNames) {
    return [...groupBy(updates, ({ reason }) => reason)].map(
      ([reason, group]) =>
        `  ${reason}: ${formatMachineList(group.flatMap(({ machine }) => machine ?? []))}`,
    )
  }

  const width = Math.max(...updates.map(({ machine = '' }) => machine.length))
  return updates.map(({ machine = '', reason }) => `  ${machine.padEnd(width)}  ${reason}`)
}

/** Renders the new versions, and the order in which the machines change. */
export const renderUpdatePlan = (updatePlan: UpdatePlan, style: Style): string[] =>
  updatePlan.updates.length === 0
    ? [describeUpToDate(updatePlan), ...renderConsequences(updatePlan.plan, style)]
    : [
        style.palette.bold(updatePlan.cluster),
        ...renderVersions(updatePlan),
        ...renderBatches(updatePlan.plan.batches, style),
        ...renderConsequences(updatePlan.plan, style),
      ]

/** Renders the result of an update: the previous and the new versions, and the measured outage. */
export const renderUpdateResult = (
  result: UpdateResult,
  file: string | undefined,
  style: Style,
): string[] => {
  const { palette, glyphs } = style
  if (result.updates.length === 0) {
    return [`${palette.green(glyphs.good)} ${describeUpToDate(result)}`]
  }

  const ending = {
    outcome: `${result.cluster}: ${result.component} updated on ${plural(result.updates.length, 'machine')}`,
    details: [formatElapsed(result.ms)],
    paragraphs: [renderVersions(result)],
    clients: result.clients,
    checks: result.checks,
    next: [suggestStatus(file)],
  }

  return renderEnding(ending, style)
}
