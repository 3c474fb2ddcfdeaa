import { spawn } from 'node:child_process'

const running = new Set()

const signalGroup = (child, signal) => {
  try {
    process.kill(-child.pid, signal)
  } catch (error) {
    if (error.code !== 'ESRCH') throw error
  }
}

/** Each program has a process group of its own, which Ctrl-C does not reach. */
export const endPrograms = () => {
  for (const child of running) signalGroup(child, 'SIGTERM')
}

/**
 * Runs a program, and ends it with its children after `limitMs`. Resolves with `isLate`, and with a
 * `failure` in words unless it exited with 0 in time. With `isHeld`, its output is printed at the
 * end.
 */
export const runProgram = ([program, ...args], { limitMs, isHeld = false, env = {} }) =>
  new Promise((resolve) => {
    const output = isHeld ? 'pipe' : 'inherit'
    const child = spawn(program, args, {
      stdio: ['ignore', output, output],
      detached: true,
      env: { ...process.env, ...env },
    })

    const said = []
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk) => said.push(chunk))
    }

    let isLate = false
    let timer = setTimeout(() => {
      isLate = true
      signalGroup(child, 'SIGTERM')
      timer = setTimeout(() => signalGroup(child, 'SIGKILL'), 10_000)
    }, limitMs)

    const end = (failure) => {
      clearTimeout(timer)
      running.delete(child)
      if (isLate) signalGroup(child, 'SIGKILL')
      process.stdout.write(Buffer.concat(said))
      resolve({
        isLate,
        failure: isLate ? `ran out of time after ${Math.round(limitMs / 1000)} s` : failure,
      })
    }

    child.once('spawn', () => running.add(child))
    child.once('error', (error) => end(error.message))
    child.once('close', (code, signal) =>
      end(code === 0 ? undefined : `ended with ${code ?? signal}`),
    )
  })
