import { expect, it } from 'vitest'
import { describeError } from '../../src/base/describe-error.js'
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
