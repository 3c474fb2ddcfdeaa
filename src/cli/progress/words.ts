import { describe } from '../../model/codes.js'
import type { Event } from '../../model/event.js'
import { brokenText } from '../draw/claims.js'
import { duration } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import type { Palette } from '../style.js'
import { doneLines } from './drill-words.js'

/**
 * The permanent lines for one event, which a terminal shows above the live progress. Most events
 * have none. Finished stages, failures, notes, warnings and checks that became false have one.
 */
export const lastingLines = (
  event: Event,
  glyphs: Glyphs,
  palette: Palette,
  stageTitle: (id: string) => string,
): string[] => {
  switch (event.type) {
    case 'stage.done':
      return [
        `${palette.green(glyphs.good)} ${stageTitle(event.stage)}  ${palette.dim(duration(event.ms))}`,
      ]
    case 'step.failed': {
      const where = event.machine ? `${palette.bold(event.machine)} ` : ''
      const words = describe(event.problem)
      const lines = [
        `${palette.red(glyphs.bad)} ${where}${event.title}: ${palette.bold(event.problem.code)} ${words.message}`,
      ]

      if (event.detail) {
        lines.push(
          ...event.detail
            .trimEnd()
            .split('\n')
            .slice(0, 8)
            .map((line) => palette.dim(`    ${line}`)),
        )
      }

      return lines
    }
    case 'note': {
      const where = event.machine ? `${event.machine}: ` : ''
      return event.level === 'warning'
        ? [`${palette.yellow('!')} ${where}${event.text}`]
        : [`${palette.dim('-')} ${where}${event.text}`]
    }
    case 'warned': {
      const { code, machine } = event.problem
      const words = describe(event.problem)
      const where = machine ? `${machine}: ` : ''
      return [
        `${palette.yellow('!')} ${where}${palette.bold(code)} ${words.message}`,
        ...(words.remedy ? [palette.dim(`    next: ${words.remedy.split('\n')[0]}`)] : []),
      ]
    }
    case 'drill.fault.done':
      return doneLines(event, glyphs, palette)
    case 'check.changed':
      if (event.result.verdict !== 'False') return []
      return [`${palette.yellow(glyphs.warn)} not yet: ${brokenText(event.result)}`]
    default:
      return []
  }
}
