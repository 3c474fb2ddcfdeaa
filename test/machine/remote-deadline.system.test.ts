import { expect, it, onTestFinished } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { buildRemoteCommand } from '../../src/machine/remote-command.js'

const isRunning = async (pid: number): Promise<boolean> => {
  const { stdout } = await runProcess(['ps', '-o', 'stat=', String(pid)], { allowFailure: true })
  return /^[^Z]/.test(stdout)
}

/** Returns a process that the command starts, and that `timeout` does not reach, as with uutils. */
const startChild = async (lastCommand: string, timeoutMs: number): Promise<number> => {
  const script = `setsid sleep 600 > /dev/null 2>&1 & echo $!; ${lastCommand}`
  const { line } = buildRemoteCommand(['sh', '-c', script], 'root', timeoutMs)
  const { stdout } = await runProcess(['sh', '-c', line], { allowFailure: true })

  const pid = Number(stdout.split('\n')[1])
  expect(pid).toBeGreaterThan(1)
  onTestFinished(async () => {
    if (await isRunning(pid)) process.kill(pid)
  })

  return pid
}

it.each([
  ['at the deadline', 'wait'],
  ['after the status with which uutils reports the deadline', 'sleep 1; exit 124'],
])('kills all processes of a command %s, without a second session', async (_, lastCommand) => {
  const pid = await startChild(lastCommand, 1000)

  await expect.poll(() => isRunning(pid)).toBe(false)
})

it('leaves the background process of a command that ends in time', async () => {
  expect(await isRunning(await startChild('exit 1', 60_000))).toBe(true)
})
