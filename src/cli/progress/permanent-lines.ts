import { getProblemTexts } from '../../model/codes.js'
import type { Event } from '../../model/event.js'
import { describeFailedCheck } from '../draw/checks.js'
import { formatElapsed } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import type { Palette } from '../style.js'
import { renderFaultDone } from './drill-events.js'

/**
 * Renders the permanent lines for one event, which a terminal shows above the live progress. Most
 * events have none. Finished stages, failures, notes, warnings and checks that became false have
 * one.
 */
export const renderPermanentLines = (
  event: Event,
  glyphs: Glyphs,
  palette: Palette,
  getStageTitle: (id: string) => string,
): string[] => {
  switch (event.type) {
    case 'stage.done':
      return [
        `${palette.green(glyphs.good)} ${getStageTitle(event.stage)}  ${palette.dim(formatElapsed(event.ms))}`,
      ]
    case 'step.failed': {
      const prefix = event.machine ? `${palette.bold(event.machine)} ` : ''
      const description = getProblemTexts(event.problem)
      const lines = [
        `${palette.red(glyphs.bad)} ${prefix}${event.title}: ${palette.bold(event.problem.code)} ${description.message}`,
      ]

      if (event.detail) {
        const detailLines = event.detail.trimEnd().split('\n').slice(0, 8)
        lines.push(...detailLines.map((line) => palette.dim(`    ${line}`)))
      }

      return lines
    }
    case 'note': {
      const prefix = event.machine ? `${event.machine}: ` : ''
      return event.level === 'warning'
        ? [`${palette.yellow('!')} ${prefix}${event.text}`]
        : [`${palette.dim('-')} ${prefix}${event.text}`]
    }
    case 'warned': {
      const { code, machine } = event.problem
      const description = getProblemTexts(event.problem)
      const prefix = machine ? `${machine}: ` : ''
      return [
        `${palette.yellow('!')} ${prefix}${palette.bold(code)} ${description.message}`,
        ...(description.remedy
          ? [palette.dim(`    next: ${description.remedy.split('\n')[0]}`)]
          : []),
      ]
    }
    case 'drill.fault.done':
      return renderFaultDone(event, glyphs, palette)
    case 'check.changed':
      if (event.result.verdict !== 'False') return []
      return [`${palette.yellow(glyphs.warn)} not yet: ${describeFailedCheck(event.result)}`]
    default:
      return []
  }
}
