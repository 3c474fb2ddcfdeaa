import type { FaultReport } from '../../drill/report/drill-report.js'
import type { Style } from './topology.js'

type Verdict = FaultReport['verdict']

/** Renders a drill verdict as a coloured symbol. */
export const renderVerdictSign = (
  verdict: Verdict,
  { palette, glyphs }: Pick<Style, 'palette' | 'glyphs'>,
): string => {
  if (verdict === 'pass') return palette.green(glyphs.good)
  if (verdict === 'fail') return palette.red(glyphs.bad)

  return palette.yellow(glyphs.unknown)
}

/** Renders a drill verdict as coloured text. */
export const renderVerdictLabel = (verdict: Verdict, palette: Style['palette']): string => {
  if (verdict === 'pass') return palette.green('pass')
  if (verdict === 'fail') return palette.red('FAIL')

  return palette.yellow('not evaluated')
}
