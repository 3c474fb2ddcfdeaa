import { afterEach, expect, it, vi } from 'vitest'
import { DefaultDeadline } from '../../src/client/default-deadline.js'
import { TransportError } from '../../src/client/transport.js'

const failure = (phase, timedOut) =>
  new TransportError(phase, '127.0.0.1:6443', 'failed', 2000, { timedOut })

afterEach(() => vi.useRealTimers())

it.each(['tls', 'first-byte', 'body'])('is longer for a minute after a timeout in %s', (phase) => {
  vi.useFakeTimers({ toFake: ['performance'] })
  const deadline = new DefaultDeadline(2000, 10_000)
  deadline.recordFailure(failure(phase, true))

  vi.advanceTimersByTime(59_999)
  expect(deadline.currentMs).toBe(10_000)

  vi.advanceTimersByTime(1)
  expect(deadline.currentMs).toBe(2000)
})

it.each([
  ['an unreachable machine', failure('dial', true)],
  ['a closed connection', failure('first-byte', false)],
  ['an aborted request', new Error('interrupted')],
])('stays short after %s', (_, error) => {
  const deadline = new DefaultDeadline(2000, 10_000)
  deadline.recordFailure(error)
  expect(deadline.currentMs).toBe(2000)
})
