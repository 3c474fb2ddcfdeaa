import { spawn } from 'node:child_process'

const running = new Set()

const signalGroup = (child, signal) => {
  try {
    process.kill(-child.pid, signal)
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}

/** Terminates all running commands. Each has its own process group, which Ctrl-C does not reach. */
export const endPrograms = () => {
  for (const child of running) signalGroup(child, 'SIGTERM')
}

/**
 * Runs a command, and terminates it with its children after `limitMs`. Resolves with `isLate`, and
 * with a `failure` message unless it exited with 0 in time. With `isHeld`, its output is buffered
 * and printed at the end.
 */
export const runProgram = ([binary, ...args], { limitMs, isHeld = false, env = {} }) =>
  new Promise((resolve) => {
    const output = isHeld ? 'pipe' : 'inherit'
    const child = spawn(binary, args, {
      stdio: ['ignore', output, output],
      detached: true,
      env: { ...process.env, ...env },
    })

    const chunks = []
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk) => chunks.push(chunk))
    }

    let isLate = false
    let timer = setTimeout(() => {
      isLate = true
      signalGroup(child, 'SIGTERM')
      timer = setTimeout(() => signalGroup(child, 'SIGKILL'), 10_000)
    }, limitMs)

    const finish = (failure) => {
      clearTimeout(timer)
      running.delete(child)
      if (isLate) signalGroup(child, 'SIGKILL')
      process.stdout.write(Buffer.concat(chunks))
      resolve({
        isLate,
        failure: isLate ? `ran out of time after ${Math.round(limitMs / 1000)} s` : failure,
      })
    }

    child.once('spawn', () => running.add(child))
    child.once('error', (error) => finish(error.message))
    child.once('close', (code, signal) =>
      finish(code === 0 ? undefined : `ended with ${code ?? signal}`),
    )
  })
