import { spawn } from 'node:child_process'
import { problemError } from '../../../model/problem.js'
import { packageProgram } from '../../../package.js'

const readyTimeoutMs = 10_000

/**
 * Starts the watchdog of a recorded fault as a detached process, which continues after this process
 * exits. Returns its pid when it is active. Throws fault-preparation-failed if it does not start.
 */
export const startWatchdog = async (path: string, title: string): Promise<number> => {
  const child = spawn(
    process.execPath,
    ['--max-old-space-size=64', packageProgram('drill/faults/inject/watchdog-main'), path],
    {
      cwd: '/',
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  )

  const { stdout } = child
  let timer: NodeJS.Timeout | undefined
  try {
    await new Promise<void>((resolve, reject) => {
      const fail = (reason: string, cause?: unknown): void =>
        reject(
          problemError(
            'fault-preparation-failed',
            { fault: title, said: `its watchdog ${reason}` },
            { cause },
          ),
        )

      timer = setTimeout(
        () => fail(`did not start within ${readyTimeoutMs / 1000} s`),
        readyTimeoutMs,
      )
      stdout.once('data', () => resolve())
      child.once('error', (error) => fail(`cannot be started: ${error.message}`, error))
      child.once('exit', (code) => fail(`exited with status ${code}`))
    })
  } catch (error) {
    child.kill('SIGKILL')
    throw error
  } finally {
    clearTimeout(timer)
    stdout.destroy()
    child.removeAllListeners('exit')
    child.unref()
  }

  return child.pid ?? 0
}
