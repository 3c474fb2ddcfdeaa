import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { compileRelease } from '../../test/releases/compile.js'
import { main } from './command.js'

/** Runs one version of quorate, and throws if it fails. */
export type RunQuorate = (...args: string[]) => Promise<{ seconds: number; out: string }>

export const previousRelease = { version: '0.2.0', commit: '18df0d12' }

const createRunner =
  (path: string): RunQuorate =>
  async (...args) => {
    const startedMs = performance.now()
    const options = { maxBuffer: 2 ** 26, timeout: 1_800_000 }
    const { stdout } = await promisify(execFile)(process.execPath, [path, ...args], options)

    return { seconds: (performance.now() - startedMs) / 1000, out: stdout }
  }

export const runCurrent = createRunner(main)

export const compilePrevious = (directory: string): RunQuorate =>
  createRunner(compileRelease(previousRelease.commit, directory))
