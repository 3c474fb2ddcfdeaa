import { compileRelease } from '../../test/releases/support/compile.js'
import { main, measure } from './command.js'

/** Runs one version of quorate, and throws if it fails. */
export type RunQuorate = (...args: string[]) => Promise<{ seconds: number; out: string }>

export const previousRelease = { version: '0.2.0', commit: '18df0d12' }

const createRunner =
  (path: string): RunQuorate =>
  async (...args) => {
    const { ms, out } = await measure(args, 1_800_000, path)
    return { seconds: ms / 1000, out }
  }

export const runCurrent = createRunner(main)

export const compilePrevious = (directory: string): RunQuorate =>
  createRunner(compileRelease(previousRelease.commit, directory))
