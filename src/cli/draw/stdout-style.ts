import { type Context, getTerminalSize } from '../context.js'
import { selectGlyphs } from '../glyphs.js'
import type { Style } from './topology.js'

/**
 * Settings for drawing on stdout: colours, width (80 without a terminal), and the supported
 * characters.
 */
export const stdoutStyle = (context: Context): Style => ({
  glyphs: selectGlyphs(context.env),
  palette: context.outPalette,
  columns: Math.min(getTerminalSize(context.out).columns, 120),
})
