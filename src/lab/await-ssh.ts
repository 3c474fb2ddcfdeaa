import { until } from '../base/until.js'
import type { Dial } from '../client/transport.js'
import { probeSshPort } from '../machine/probe-ssh-port.js'
import { problemError } from '../model/problem.js'
import { isRunning, readConsoleTail } from './container.js'
import type { LabPaths } from './paths.js'
import { dialThroughRelay } from './relay.js'

const bootDeadlineMs = 60_000
/**
 * Short, because the kernel repeats a SYN only after 1 s if the machine had no address yet. A new
 * attempt is faster.
 */
const attemptMs = 300
export const sshPort = 22

/**
 * Waits until sshd sends its banner. An open port is not sufficient, because systemd may have
 * opened it before sshd runs. Throws machine-boot-timed-out with the end of the console output
 * after 60 s, or as soon as the machine's container has exited.
 */
export const waitForSsh = async (
  paths: LabPaths,
  machine: string,
  address: string,
  signal?: AbortSignal,
): Promise<void> => {
  const startedMs = performance.now()
  const elapsedMs = (): number => performance.now() - startedMs

  // True = sshd is up, undefined = poll again, false = the container has exited.
  const pollSshd = async (): Promise<boolean | undefined> => {
    // A busy machine may need longer than one short attempt to send the banner.
    const timeoutMs = elapsedMs() < 5000 ? attemptMs : 2000
    if (await receivesBanner(paths, address, timeoutMs)) return true

    return (await isRunning(paths, machine)) ? undefined : false
  }

  const waitsFor = `${machine} to boot and start sshd`
  const retryOptions = { waitsFor, everyMs: 30, withinMs: bootDeadlineMs, signal }
  if (await until(retryOptions, pollSshd, () => false)) return

  const seconds = Math.round(elapsedMs() / 1000)
  throw problemError(
    'machine-boot-timed-out',
    {
      seconds,
      console: await readConsoleTail(paths, machine),
      log: paths.machine(machine).console,
    },
    { machine },
  )
}

const receivesBanner = async (
  paths: LabPaths,
  address: string,
  timeoutMs: number,
): Promise<boolean> => {
  const dial: Dial = (...args) => dialThroughRelay(paths, ...args)
  return (await probeSshPort({ dial }, address, sshPort, timeoutMs)) === 'greets'
}
