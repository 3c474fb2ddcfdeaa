import { plural } from '../../drill/report/format.js'
import type { Updated, UpdatePlan } from '../../operate/commands/update/update.js'
import { duration } from '../duration.js'
import { checksLine } from './claims.js'
import { clientLines } from './client-figures.js'
import { batchLines, consequenceLines } from './plan.js'
import type { Style } from './topology.js'

export { stdoutStyle } from './pen.js'

const describeUpToDate = ({ cluster, component }: Pick<Updated, 'cluster' | 'component'>): string =>
  `${cluster}: nothing to do, there is no newer version for ${component}`

/** One line for each machine: `lb-1  haproxy 2.6.12-1 becomes 2.6.12-2`. */
const renderVersions = ({ updates }: Pick<Updated, 'updates'>): string[] => {
  const width = Math.max(...updates.map(({ machine = '' }) => machine.length))
  return updates.map(({ machine = '', reason }) => `  ${machine.padEnd(width)}  ${reason}`)
}

/** Renders the new versions, and the order in which the machines change. */
export const updatePlanLines = (updatePlan: UpdatePlan, style: Style): string[] =>
  updatePlan.updates.length === 0
    ? [describeUpToDate(updatePlan)]
    : [
        style.palette.bold(updatePlan.cluster),
        ...renderVersions(updatePlan),
        ...batchLines(updatePlan.plan.batches, style),
        ...consequenceLines(updatePlan.plan, style),
      ]

/** Renders the result of an update: the previous and the new versions, and the measured outage. */
export const updateLines = (result: Updated, style: Style): string[] => {
  const { palette, glyphs } = style
  if (result.updates.length === 0) {
    return [`${palette.green(glyphs.good)} ${describeUpToDate(result)}`]
  }

  const headline = `${result.cluster}: ${result.component} updated on ${plural(result.updates.length, 'machine')}`
  return [
    `${palette.green(glyphs.good)} ${palette.bold(headline)}  ${palette.dim(duration(result.ms))}`,
    ...renderVersions(result),
    '',
    ...clientLines(result.clients, style),
    '',
    checksLine(result.checks, style, 'necessary checks'),
  ]
}
