import type { RunOptions } from './machine.js'
import { Kept, Lines } from './output.js'

/** One command on the machine. */
export interface Channel {
  line: string
  /**
   * Channel number of the machine. Undefined until the machine has opened the channel and received
   * the command; after that, the command may run.
   */
  peer: number | undefined
  /** Remaining input, and the number of bytes that the machine accepts now. */
  stdin: Buffer
  room: number
  piece: number
  sentEof: boolean
  /** Received bytes since the window was last extended. */
  taken: number
  exit: number | undefined
  stdout: Kept
  stderr: Kept
  lines: Lines | undefined
  end(outcome: { exit: number } | { error: unknown }): void
}

export const newChannel = (
  line: string,
  { stdin = '', onLine }: Pick<RunOptions, 'stdin' | 'onLine'>,
  end: Channel['end'],
): Channel => ({
  line,
  peer: undefined,
  stdin: Buffer.from(stdin),
  room: 0,
  piece: 0,
  sentEof: false,
  taken: 0,
  exit: undefined,
  stdout: new Kept(),
  stderr: new Kept(),
  lines: onLine && new Lines(onLine),
  end,
})
