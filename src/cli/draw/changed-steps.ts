// Renders the steps that changed a cluster, for the ending of `up` and `apply`.

import { groupBy } from '../../base/group-by.js'
import { plural } from '../../drill/report/format.js'
import { formatMachineList } from './differences.js'
import type { Style } from './topology.js'

export interface FinishedStep {
  /** What the step has done, such as `started the load balancer`. */
  action: string
  machine?: string | undefined
}

export interface ChangedStep extends FinishedStep {
  /** How the cluster differed from its file before the step. */
  reason?: string | undefined
}

const renderGroup = (action: string, steps: readonly ChangedStep[], style: Style): string => {
  const machines = [...new Set(steps.flatMap(({ machine }) => machine ?? []))]
  const subject = machines.length > 0 ? `${formatMachineList(machines)}: ` : ''

  const [reason, ...otherReasons] = new Set(steps.map((step) => step.reason))
  const before = reason && otherReasons.length === 0 ? `  (before: ${reason})` : ''

  return `  ${subject}${action}${style.palette.dim(before)}`
}

/**
 * The same step on several machines takes one line. `maxLines` includes the heading, and a last
 * line that counts the steps for which there is no room.
 */
export const renderChangedSteps = (
  steps: readonly ChangedStep[],
  style: Style,
  maxLines?: number,
): string[] => {
  if (steps.length === 0) return []

  const heading = style.palette.bold('What changed')
  const groups = [...groupBy(steps, ({ action }) => action)]
  const lines = groups.map(([action, group]) => renderGroup(action, group, style))
  if (maxLines === undefined) return [heading, ...lines]

  const shownCount = lines.length < maxLines ? lines.length : Math.max(1, maxLines - 2)
  const hiddenCount = groups.slice(shownCount).flatMap(([, group]) => group).length

  return [
    heading,
    ...lines.slice(0, shownCount),
    ...(hiddenCount > 0 ? [style.palette.dim(`  and ${plural(hiddenCount, 'more step')}`)] : []),
  ]
}
