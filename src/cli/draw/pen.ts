import { type Context, sizeOf } from '../context.js'
import { glyphsFor } from '../glyphs.js'
import type { Style } from './topology.js'

/**
 * Settings for drawing on stdout: colours, width (80 without a terminal), and the supported
 * characters.
 */
export const stdoutStyle = (context: Context): Style => ({
  glyphs: glyphsFor(context.env),
  palette: context.outPalette,
  columns: Math.min(sizeOf(context.out).columns, 120),
})
