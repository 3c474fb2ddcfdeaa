import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'

/**
 * Waits for a real process with a limit of 90 s, on a clock that moves 10 s for each look. Returns
 * the seconds until it gave up.
 */
const waitedFor = async (script: string, signal?: NodeJS.Signals): Promise<number> => {
  const child = spawn('perl', ['-e', `syswrite STDOUT, "begun"; ${script}`])
  onTestFinished(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  if (signal) child.kill(signal)

  const wait = `${guestScript('steps/startup-timeout.sh')}
now=0
date() { echo $now; }
begin_wait
while now=$((now + 10)); is_patient 90 ${child.pid}; do :; done
echo $waited`

  return Number((await promisify(execFile)('sh', ['-c', wait])).stdout)
}

it('gives a program that computes five more minutes, and no more', async () => {
  expect(await waitedFor('1 while 1')).toBe(390)
})

it.each([
  ['sleeps', 'sleep', undefined],
  ['is stopped', '1 while 1', 'SIGSTOP'],
  ['has ended', 'exit', undefined],
] as const)('gives a program that %s only its limit', async (_, script, signal) => {
  await expect.poll(() => waitedFor(script, signal)).toBe(90)
})
