import type { Event } from '../../model/event.js'
import { type Sink, sizeOf } from '../context.js'
import { cutTo, widthOf } from '../style.js'
import { drawFrame, type Look } from './frame.js'
import { emptyRun, takeEvent } from './state.js'
import { clearBelow, clearLineEnd, hideCursor, showCursor, upLines } from './terminal.js'
import { lastingLines } from './words.js'

export interface Progress {
  take(event: Event): void
  /** Ends the live view and removes its lines. */
  close(): void
}

const refreshMs = 100

/**
 * Redraws the progress at the bottom and prints permanent lines above it. Each redraw is a single
 * write, and unchanged progress is not written, to avoid flickering and load on slow connections.
 */
export const liveProgress = (
  verb: string,
  err: Sink,
  look: Look,
  nowMs: () => number,
): Progress => {
  const state = emptyRun(verb, nowMs())
  let drawn: string[] = []
  let lasting: string[] = []
  let told = new Set<string>()
  let tick = 0

  const size = () => sizeOf(err)
  /**
   * Number of rows that the last output covers now. After the window became narrower, its lines may
   * be wrapped.
   */
  const covered = (columns: number) =>
    drawn.reduce((rows, line) => rows + Math.max(1, Math.ceil(widthOf(line) / columns)), 0)

  const palette = () => {
    state.nowMs = Math.max(state.nowMs, nowMs())
    const { columns } = size()
    const frame = drawFrame(state, size(), tick, look)
    if (lasting.length === 0 && frame.join('\n') === drawn.join('\n')) return

    const kept = lasting.map((line) => `${cutTo(line, columns - 1)}${clearLineEnd}\n`).join('')
    const body = frame.map((line) => `${line}${clearLineEnd}\n`).join('')
    err.write(`${upLines(covered(columns))}\r${kept}${body}${clearBelow}`)
    drawn = frame
    lasting = []
  }

  const beat = () => {
    tick++
    palette()
  }

  err.write(hideCursor)
  const timer = setInterval(beat, refreshMs)
  timer.unref()
  err.on?.('resize', palette)

  return {
    take: (event) => {
      takeEvent(state, event)
      const title = (id: string) => state.stages.find((stage) => stage.id === id)?.title ?? id
      for (const line of lastingLines(event, look.glyphs, look.palette, title)) {
        // A check is reported once while it is awaited, not after each check.
        const key = event.type === 'check.changed' ? event.result.id : undefined
        if (key && told.has(key)) continue

        if (key) told = new Set([...told, key])
        lasting.push(line)
      }
    },
    close: () => {
      clearInterval(timer)
      err.off?.('resize', palette)

      const { columns } = size()
      const kept = lasting.map((line) => `${cutTo(line, columns - 1)}${clearLineEnd}\n`).join('')

      // Clears line by line: if a terminal is told to clear the whole screen, it may store the old
      // text in its history (tmux: scroll-on-clear).
      const rows = covered(columns)
      err.write(
        `${upLines(rows)}\r${`${clearLineEnd}\n`.repeat(rows)}${upLines(rows)}${kept}${showCursor}`,
      )
      drawn = []
      lasting = []
    },
  }
}
