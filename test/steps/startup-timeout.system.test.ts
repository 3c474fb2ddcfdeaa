import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'

/**
 * Waits for a real process with a limit of 90 s, on a clock that moves 10 s for each poll. Returns
 * the seconds until it gave up.
 */
const measureWait = async (script: string, signal?: NodeJS.Signals): Promise<number> => {
  const child = spawn('perl', ['-e', `syswrite STDOUT, "begun"; ${script}`])
  onTestFinished(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  if (signal) child.kill(signal)

  const waitScript = `${guestScript('steps/startup-timeout.sh')}
now=0
date() { echo $now; }
begin_wait
while now=$((now + 10)); is_patient 90 ${child.pid}; do :; done
echo $waited`

  return Number((await promisify(execFile)('sh', ['-c', waitScript])).stdout)
}

it('gives a process that is using the CPU five more minutes, and no more', async () => {
  expect(await measureWait('1 while 1')).toBe(390)
})

it.each([
  ['sleeps', 'sleep', undefined],
  ['is stopped', '1 while 1', 'SIGSTOP'],
  ['has exited', 'exit', undefined],
] as const)('gives a process that %s only its timeout', async (_, script, signal) => {
  await expect.poll(() => measureWait(script, signal)).toBe(90)
})
