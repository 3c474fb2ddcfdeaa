import { expect, it } from 'vitest'
import type { Clock } from '../../src/base/clock.js'
import { respondsEventually } from '../../src/machine/responds.js'
import { toSshConnectionError } from '../../src/machine/ssh-errors.js'
import { FakeMachine } from '../support/fake-machine.js'

const login = { name: 'w-1', address: '10.0.0.1', user: 'root', port: 22, isBehindProxy: false }

const createFailingMachine = (output: string, isFailing = () => true): FakeMachine =>
  new FakeMachine('w-1', '10.0.0.1', () => {
    if (isFailing()) throw toSshConnectionError(login, output, 'true')
    return {}
  })

it('a machine counts as gone only if it stays unreachable', async () => {
  let nowMs = 0
  const clock: Clock = {
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
    },
  }

  const unreachableFor = (ms: number) =>
    createFailingMachine(
      'ssh: connect to host 10.0.0.1 port 22: No route to host',
      () => nowMs < ms,
    )

  expect(await respondsEventually(unreachableFor(7000), 20_000, clock)).toBe(true)

  nowMs = 0
  expect(await respondsEventually(unreachableFor(60_000), 20_000, clock)).toBe(false)
  expect(nowMs).toBeLessThanOrEqual(20_000)
})

it.each([
  ['root@10.0.0.1: Permission denied (publickey).', 'Q3004'],
  ['Received disconnect from 10.0.0.1 port 22:2: Too many authentication failures', 'Q3004'],
  ['Host key verification failed.', 'Q3003'],
  ['ssh: connect to host 10.0.0.1 port 22: Connection refused', 'Q3005'],
])('a machine that refuses is not gone: %s', async (output, code) => {
  await expect(respondsEventually(createFailingMachine(output), 0)).rejects.toMatchObject({
    problem: { code, machine: 'w-1' },
  })
})
