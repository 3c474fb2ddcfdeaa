import type { RunOptions } from './machine.js'
import { LineSplitter, OutputBuffer } from './output.js'

/** The state of an SSH session channel (RFC 4254), which runs one command on the machine. */
export interface Channel {
  /** The command line for the login shell. */
  line: string
  /**
   * The machine's number for this channel. Undefined until the machine has opened the channel and
   * received the command; after that, the command may run.
   */
  remoteId: number | undefined
  /** Input that has not been sent yet. */
  stdin: Buffer
  /** The number of bytes that the machine accepts now. */
  remoteWindow: number
  maxPacketBytes: number
  sentEof: boolean
  /** Received bytes since the window was last extended. */
  receivedBytes: number
  exit: number | undefined
  stdout: OutputBuffer
  stderr: OutputBuffer
  /** Passes each line of standard error to `onLine`. */
  lines: LineSplitter | undefined
  end(outcome: { exit: number } | { error: unknown }): void
}

export const createChannel = (
  line: string,
  { stdin = '', onLine }: Pick<RunOptions, 'stdin' | 'onLine'>,
  end: Channel['end'],
): Channel => ({
  line,
  remoteId: undefined,
  stdin: Buffer.from(stdin),
  remoteWindow: 0,
  maxPacketBytes: 0,
  sentEof: false,
  receivedBytes: 0,
  exit: undefined,
  stdout: new OutputBuffer(),
  stderr: new OutputBuffer(),
  lines: onLine && new LineSplitter(onLine),
  end,
})
