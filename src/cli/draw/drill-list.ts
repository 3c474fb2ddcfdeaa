import { formatPredictedOutage } from '../../drill/report/prediction.js'
import { formatSkippedFaults } from '../../drill/report/skipped-faults.js'
import type { DrillPreview } from '../../operate/commands/drill-request.js'
import { formatTable } from '../output/table.js'
import { renderFaultImpacts } from './fault-impacts.js'

/** The text of `drill --list`. */
export const renderFaultList = ({ plan: { steps, leftOut }, impacts }: DrillPreview): string => {
  const seconds = steps.reduce((sum, { spec }) => sum + spec.holdMs + spec.settleMs, 0) / 1000
  const rows = steps.map(({ spec, planned: { id, category, control, role, predicted } }) => [
    id,
    control ? `control, ${control}` : category,
    role,
    formatPredictedOutage(predicted),
    spec.title,
  ])

  const lines = [
    formatTable(['FAULT', 'KIND', 'VICTIM', 'PREDICTED', 'WHAT'], rows),
    ...renderFaultImpacts(impacts),
    `${rows.length} faults, active for ${Math.round(seconds / 60)} minutes in total. The recovery after each fault takes additional time.`,
    ...formatSkippedFaults(leftOut).map((line) => `left out: ${line}`),
  ]

  return `${lines.join('\n')}\n`
}
