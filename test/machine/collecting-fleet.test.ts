import { expect, it, onTestFinished, vi } from 'vitest'
import { createCollectingFleet } from '../../src/machine/collecting-fleet.js'
import type { CommandResult, RunOptions } from '../../src/machine/machine.js'
import { problemError } from '../../src/model/problem.js'
import { observeMachine } from '../../src/observe/machine-facts.js'
import { fakeFleet, type Responder } from '../support/fake-machine.js'

const setUp = (respond?: Responder) => {
  const real = fakeFleet([{ name: 'a', address: '127.0.0.1' }], respond)
  const fleet = createCollectingFleet(real)
  return { real, fleet, machine: fleet.machine('a'), scripts: real.fakes.get('a')?.scripts }
}

/** A machine whose commands finish when the test says so. */
const setUpPending = () => {
  const { real, machine } = setUp()
  const calls: { options: RunOptions; finish(): void; timeOut(): void }[] = []
  real.machine('a').sh = (command, options = {}) =>
    new Promise<CommandResult>((resolve, reject) => {
      const timeout = problemError('command-timed-out', {
        command,
        timeoutMs: options.timeoutMs ?? 0,
      })
      const finish = (): void => resolve({ exit: 0, stdout: 'done', stderr: '', ms: 0 })
      calls.push({ options, finish, timeOut: () => reject(timeout) })
    })

  return { machine, calls }
}

it('runs a script once for each input, until it forgets or writes', async () => {
  const { fleet, machine, scripts } = setUp()
  await Promise.all([machine.sh('x'), machine.sh('x', { timeoutMs: 5000, allowFailure: true })])
  await machine.sh('x')
  expect(scripts).toHaveLength(1)

  await machine.sh('x', { stdin: 'input' })
  expect(scripts).toHaveLength(2)

  fleet.forget()
  await machine.sh('x')
  expect(scripts).toHaveLength(3)

  expect(await machine.read('/file')).toBeUndefined()
  await machine.write([{ path: '/file', content: 'new' }])
  expect(await machine.read('/file')).toBe('new')
})

it('remembers nothing after its end', async () => {
  const { fleet, machine, scripts } = setUp()
  await machine.sh('x')
  fleet.end()
  await machine.sh('x')
  await machine.sh('x')

  expect(scripts).toHaveLength(3)
})

it('fails only the callers that allow no failure', async () => {
  const { machine, scripts } = setUp(() => ({ exit: 3, stderr: 'why' }))

  await expect(machine.sh('x')).rejects.toMatchObject({ problem: { code: 'Q3001', machine: 'a' } })
  expect(await machine.sh('x', { allowFailure: true })).toMatchObject({ exit: 3 })
  expect(scripts).toHaveLength(1)
})

it('keeps a script running for one caller when another aborts', async () => {
  const { machine, calls } = setUpPending()
  const stop = new AbortController()
  const [first, second] = [machine.sh('x', { signal: stop.signal }), machine.sh('x')]
  stop.abort(new Error('stopped'))
  await expect(first).rejects.toThrow('stopped')
  expect(calls[0]?.options.signal?.aborted).toBe(false)

  calls[0]?.finish()
  expect((await second).stdout).toBe('done')
})

it('stops a script that nobody waits for, and does not remember that', async () => {
  const { machine, calls } = setUpPending()
  const stop = new AbortController()
  const first = machine.sh('x', { signal: stop.signal })
  stop.abort(new Error('stopped'))
  await expect(first).rejects.toThrow('stopped')
  expect(calls[0]?.options.signal?.aborted).toBe(true)

  const second = machine.sh('x')
  calls[1]?.finish()
  expect((await second).stdout).toBe('done')
})

it('repeats a script after a timeout only for a caller that allows more time', async () => {
  const { machine, calls } = setUpPending()
  const hasty = machine.sh('x', { timeoutMs: 2000 })
  calls[0]?.timeOut()
  await expect(hasty).rejects.toThrow('Q3002')
  await expect(machine.sh('x', { timeoutMs: 2000 })).rejects.toThrow('Q3002')
  expect(calls).toHaveLength(1)

  const repeated = machine.sh('x', { timeoutMs: 30_000 })
  await expect.poll(() => calls).toHaveLength(2)
  calls[1]?.finish()
  expect((await repeated).stdout).toBe('done')
})

it('keeps the deadline of a caller that joins a more patient one', async () => {
  const { machine, calls } = setUpPending()
  const patient = machine.sh('x', { timeoutMs: 30_000 })
  await expect(machine.sh('x', { timeoutMs: 10 })).rejects.toMatchObject({
    problem: { data: { timeoutMs: 10 } },
  })

  calls[0]?.finish()
  expect((await patient).stdout).toBe('done')
})

it('does not take the age of a shared result for a skewed clock', async () => {
  vi.useFakeTimers({ toFake: ['Date'] })
  onTestFinished(() => void vi.useRealTimers())
  const { machine, scripts } = setUp(() => ({ stdout: `clock ${Date.now()}000000\n` }))
  const query = { files: [], units: [] }
  await observeMachine(machine, query)
  vi.setSystemTime(Date.now() + 60_000)

  const { clockSkewMs } = await observeMachine(machine, query)
  expect(clockSkewMs).toBeCloseTo(0)
  expect(scripts).toHaveLength(1)
})

it('begins the time of a request with the turn of its login', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => void vi.useRealTimers())

  const real = fakeFleet([{ name: 'a', address: '127.0.0.1' }])
  const turnMs = performance.now() + 60_000
  real.machine('a').openSession = () => new Promise(() => {})
  real.machine('a').getLoginTurnMs = () => Math.min(turnMs, performance.now())

  const onError = vi.fn()
  void createCollectingFleet(real).machine('a').sh('x', { timeoutMs: 2000 }).catch(onError)

  await vi.advanceTimersByTimeAsync(61_900)
  expect(onError).not.toHaveBeenCalled()

  await vi.advanceTimersByTimeAsync(200)
  expect(onError.mock.lastCall?.[0].problem.data).toEqual({ command: 'x', timeoutMs: 2000 })
})
