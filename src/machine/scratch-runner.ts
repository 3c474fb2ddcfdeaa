import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { CommandResult, RunOptions } from './machine.js'
import { runProcess } from './process.js'

export interface ScratchRunOptions
  extends Pick<RunOptions, 'timeoutMs' | 'signal' | 'allowFailure'> {
  /** File contents by relative path, in the working directory of this run. */
  files?: Readonly<Record<string, string>>
  env?: Readonly<Record<string, string>>
}

/**
 * Runs the binaries of a bundle in a private temporary directory, on this computer or on a host, to
 * test something without installing it.
 */
export interface ScratchRunner {
  /** `binary` is a name in the bundle. */
  run(binary: string, args: readonly string[], options?: ScratchRunOptions): Promise<CommandResult>
  /**
   * Starts a server in the directory. It is killed when its standard input closes, so it does not
   * outlive a quorate that was killed.
   */
  start(binary: string, args: readonly string[]): Promise<ChildProcessWithoutNullStreams>
  /**
   * Makes a local file available to the binaries, and returns the path at which they find it. The
   * disk there has room for a copy.
   */
  provideFile(path: string): Promise<string>
  /** The path on this computer for a socket in the directory. */
  socket(name: string): Promise<string>
}

/** Provides a runner, and removes its directory afterwards. */
export type WithScratchRunner = <T>(work: (runner: ScratchRunner) => Promise<T>) => Promise<T>

/** A script that runs its arguments as a command, and kills it when standard input closes. */
export const runUntilStdinCloses =
  'exec 3<&0; (read -r _ <&3; kill -KILL $$) > /dev/null 2>&1 & exec "$@"'

/**
 * Runs `work` with a temporary directory that other users cannot open, with a path that is short
 * enough for sockets.
 */
export const inPrivateDirectory = async <T>(
  work: (directory: string) => Promise<T>,
): Promise<T> => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-try-'))
  return work(directory).finally(() => rm(directory, { recursive: true, force: true }))
}

/** Runs binaries in a local scratch directory. `binaries` are their paths, by name. */
export const localScratchRunner =
  (binaries: Readonly<Record<string, string>>): WithScratchRunner =>
  (work) =>
    inPrivateDirectory((directory) => {
      const getBinaryPath = (binary: string): string => binaries[binary] ?? join(directory, binary)
      return work({
        run: async (binary, args, { files = {}, ...options } = {}) => {
          const cwd = await mkdtemp(join(directory, 'run-'))
          for (const [path, text] of Object.entries(files)) {
            await mkdir(dirname(join(cwd, path)), { recursive: true })
            await writeFile(join(cwd, path), text)
          }

          return runProcess([getBinaryPath(binary), ...args], { ...options, cwd })
        },
        // The environment is empty, because variables such as ETCD_NAME would conflict with the
        // flags.
        start: async (binary, args) =>
          spawn('/bin/sh', ['-c', runUntilStdinCloses, 'sh', getBinaryPath(binary), ...args], {
            cwd: directory,
            env: {},
          }),
        provideFile: async (path) => path,
        socket: async (name) => join(directory, name),
      })
    })
