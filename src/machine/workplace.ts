import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { CommandResult, RunOptions } from './machine.js'
import { runProcess } from './process.js'

export interface TrialOptions extends Pick<RunOptions, 'timeoutMs' | 'signal' | 'allowFailure'> {
  /** Texts by relative path, in the working directory of this run. */
  files?: Readonly<Record<string, string>>
  env?: Readonly<Record<string, string>>
}

/**
 * A private temporary directory in which the programs of a bundle run, to try something: on this
 * computer, or on a host.
 */
export interface Workplace {
  /** `program` is a name in the bundle. */
  run(program: string, args: readonly string[], options?: TrialOptions): Promise<CommandResult>
  /**
   * Starts a server in the directory. It ends with its standard input, so it does not outlive a
   * quorate that was killed.
   */
  start(program: string, args: readonly string[]): Promise<ChildProcessWithoutNullStreams>
  /**
   * The path that a file of this computer has for the programs. The disk there has room for a copy.
   */
  bring(path: string): Promise<string>
  /** The path on this computer for a socket in the directory. */
  socket(name: string): Promise<string>
}

/** Provides a workplace, and removes it afterwards. */
export type WithWorkplace = <T>(work: (place: Workplace) => Promise<T>) => Promise<T>

/** Shell text that runs its arguments until the standard input ends. */
export const tied = 'exec 3<&0; (read -r _ <&3; kill -KILL $$) > /dev/null 2>&1 & exec "$@"'

/** A directory that other users cannot open, with a path that is short enough for sockets. */
export const inPrivateDirectory = async <T>(
  work: (directory: string) => Promise<T>,
): Promise<T> => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-try-'))
  return work(directory).finally(() => rm(directory, { recursive: true, force: true }))
}

/** `binaries` are the paths of the programs, by name. */
export const onThisComputer =
  (binaries: Readonly<Record<string, string>>): WithWorkplace =>
  (work) =>
    inPrivateDirectory((directory) => {
      const pathOf = (program: string): string => binaries[program] ?? join(directory, program)
      return work({
        run: async (program, args, { files = {}, ...options } = {}) => {
          const cwd = await mkdtemp(join(directory, 'run-'))
          for (const [path, text] of Object.entries(files)) {
            await mkdir(dirname(join(cwd, path)), { recursive: true })
            await writeFile(join(cwd, path), text)
          }

          return runProcess([pathOf(program), ...args], { ...options, cwd })
        },
        // Variables such as ETCD_NAME would conflict with the flags.
        start: async (program, args) =>
          spawn('/bin/sh', ['-c', tied, 'sh', pathOf(program), ...args], {
            cwd: directory,
            env: {},
          }),
        bring: async (path) => path,
        socket: async (name) => join(directory, name),
      })
    })
