import type { FileSpec } from '../model/managed-file.js'

export interface CommandResult {
  /** Exit status; 128+n when terminated by signal n. */
  exit: number
  stdout: string
  stderr: string
  ms: number
}

export interface RunOptions {
  /** Standard input of the command. Secrets must only be passed here. */
  stdin?: string | Uint8Array
  /** Deadline; default 60,000. After it, command-timed-out is thrown. */
  timeoutMs?: number
  signal?: AbortSignal
  /** Return the result instead of throwing command-failed if the exit status is not 0. */
  allowFailure?: boolean
  /** Called with each line of standard error as it arrives. */
  onLine?: (line: string) => void
}

/**
 * Runs commands and transfers files on one machine. The interface is the same for lab machines,
 * hosts over SSH, and fakes in tests.
 */
export interface Machine {
  readonly name: string
  readonly address: string
  /**
   * Runs a POSIX shell script as root. The script is passed on standard input, so it does not
   * appear in process lists.
   */
  sh(script: string, options?: RunOptions): Promise<CommandResult>
  /**
   * Runs one command. Its arguments are visible in process lists, so they must not contain secrets.
   */
  exec(argv: readonly string[], options?: RunOptions): Promise<CommandResult>
  /** Undefined if the file does not exist. */
  read(path: string): Promise<string | undefined>
  /**
   * Writes the files whose content or mode differs, in one round trip. Returns the paths that
   * changed.
   */
  write(files: readonly FileSpec[]): Promise<string[]>
  /** Copies a local file (such as a bundle archive) to the machine, atomically. */
  upload(
    localPath: string,
    remotePath: string,
    options?: { mode?: number; onProgress?: (bytes: number) => void; signal?: AbortSignal },
  ): Promise<void>
  close(): Promise<void>
}
