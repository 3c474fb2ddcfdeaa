import { escapeUnprintable } from '../base/printable.js'
import type { Emit } from '../model/event.js'
import type { Context } from './context.js'

/** Prints notes where no progress is shown. By default, only warnings. */
export const createNotePrinter =
  ({ err, errPalette }: Context, showsInfo = false): Emit =>
  (event) => {
    if (event.type !== 'note') return

    const text = escapeUnprintable(event.text)
    if (event.level === 'warning') err.write(`${errPalette.yellow('!')} ${text}\n`)
    else if (showsInfo) err.write(`${errPalette.dim('-')} ${text}\n`)
  }
