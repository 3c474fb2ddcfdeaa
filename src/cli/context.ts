import type { Loaders } from './load.js'
import type { Palette } from './style.js'

/** An output stream, such as process.stdout and process.stderr. Tests pass their own. */
export interface Sink {
  write(text: string): unknown
  isTTY?: boolean
  columns?: number
  rows?: number
  on?(event: 'resize', listener: () => void): unknown
  off?(event: 'resize', listener: () => void): unknown
}

/**
 * Size of a terminal. Some report 0, for example in containers and under `script`, because nobody
 * has set their size.
 */
export const getTerminalSize = ({ columns, rows }: Sink): { columns: number; rows: number } => ({
  columns: columns || 80,
  rows: rows || 24,
})

/** A command's access to its environment: output streams, variables, the clock and global flags. */
export interface Context {
  out: Sink
  err: Sink
  /** Colours for stdout and for stderr, which are detected separately. */
  outPalette: Palette
  errPalette: Palette
  env: Readonly<Record<string, string | undefined>>
  cwd: string
  /** Aborted by the first Ctrl-C: stop at the next safe point. */
  signal: AbortSignal
  nowMs(): number
  load: Loaders
  /** Show no progress. */
  quiet: boolean
  /** The live view can redraw in place on stderr. */
  live: boolean
  verbose: boolean
  /** A trace is printed on stderr, so nothing may redraw the terminal. */
  debug: boolean
  /** A command that would change a cluster shows its plan instead. */
  dryRun: boolean
  /** The command table, for help and completion. */
  commands: readonly import('./command.js').CommandSpec[]
}
