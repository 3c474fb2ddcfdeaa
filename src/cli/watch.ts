import { pause } from '../base/clock.js'
import { unlessAborted } from '../base/unless-aborted.js'
import { type Context, sizeOf } from './context.js'
import { clearBelow, clearLineEnd, hideCursor, showCursor } from './progress/terminal.js'
import { cutTo } from './style.js'

export interface WatchOptions {
  context: Context
  intervalMs: number
  /** Redraw from the top of the screen. Otherwise, each output follows the previous one. */
  inPlace: boolean
}

const home = '\x1b[H'
const otherScreen = '\x1b[?1049h'
const ownScreen = '\x1b[?1049l'

/**
 * Draws lines repeatedly until the signal aborts, then returns 130, like every interrupted command.
 * An error of `look` ends it.
 */
export const watch = async (
  look: () => Promise<string[]>,
  { context, intervalMs, inPlace }: WatchOptions,
): Promise<number> => {
  const { out, signal } = context
  if (inPlace) out.write(otherScreen + hideCursor)
  try {
    while (!signal.aborted) {
      const lines = await unlessAborted(look(), signal)
      if (lines === undefined) break

      if (inPlace) {
        const size = sizeOf(out)
        const rows = size.rows - 1
        const shown =
          lines.length > rows
            ? [...lines.slice(0, rows - 1), `… ${lines.length - rows + 1} more lines`]
            : lines

        out.write(
          `${home}${shown.map((line) => `${cutTo(line, size.columns - 1)}${clearLineEnd}\n`).join('')}${clearBelow}`,
        )
      } else {
        out.write(`${lines.join('\n')}\n`)
      }

      await pause(intervalMs, signal)
    }
  } finally {
    if (inPlace) out.write(showCursor + ownScreen)
  }

  return 130
}
