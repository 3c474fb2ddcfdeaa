import { expect, it } from 'vitest'
import {
  describeError,
  isConnectionRefused,
  isTimeoutMessage,
} from '../../src/base/describe-error.js'
import { problemError } from '../../src/model/problem.js'

const withCode = (message: string, code: string): Error =>
  Object.assign(new Error(message), { code })

it.each([
  [new Error('the disk is full'), 'the disk is full'],
  ['only text', 'only text'],
  [undefined, 'undefined'],
  [withCode('', 'ENOTHING'), 'ENOTHING'],
  [new TypeError(''), 'TypeError'],
  [withCode('connect ECONNREFUSED 10.0.0.1:6443', 'ECONNREFUSED'), 'connection refused'],
  [withCode('read ECONNRESET', 'ECONNRESET'), 'connection reset'],
  [
    new Error('Client network socket disconnected before secure TLS connection was established'),
    'connection reset',
  ],
  [
    problemError('command-timed-out', { command: 'true', timeoutMs: 500 }),
    'no answer within 500 ms',
  ],
  [problemError('unexpected-step-error', { reason: 'it broke' }), 'it broke'],
  [problemError('bundle-incomplete'), 'Q2011'],
])('%s: %s', (error, reason) => expect(describeError(error)).toBe(reason))

it.each([
  [withCode('', 'ECONNREFUSED'), true],
  [problemError('connection-failed', { reason: 'connect ECONNREFUSED 10.0.0.1:2379' }), true],
  [problemError('connection-failed', { reason: 'connection refused' }), true],
  [new Error('the proxy says: connection refused by policy'), false],
  [withCode('read ECONNRESET', 'ECONNRESET'), false],
])('nothing listens after %s: %s', (error, expected) =>
  expect(isConnectionRefused(error)).toBe(expected),
)

it('describes a missed deadline so that the checks recognise it', () => {
  const error = problemError('command-timed-out', { command: 'true', timeoutMs: 500 })
  expect(isTimeoutMessage(describeError(error))).toBe(true)
})
