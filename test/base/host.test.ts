import { expect, it } from 'vitest'
import { looksLikeLoopback, stripBrackets } from '../../src/base/host.js'
import { bindsToLoopback } from '../../src/check/cis/settings.js'
import { isLoopback } from '../../src/doctor/formats/url.js'
import { isLoopbackRegistry } from '../../src/image/reference.js'

it.each([
  ['[::1]', '::1'],
  ['::1', '::1'],
  ['example.org', 'example.org'],
])('the host %s is %s without brackets', (host, expected) => {
  expect(stripBrackets(host)).toBe(expected)
})

it.each([
  // The text, and whether it counts as a prefix, a host, a registry and a bind address.
  ['127.0.0.1', true, true, true, true],
  ['localhost', true, true, true, true],
  ['127.1', true, true, false, true],
  ['127.0.0.1.example.org', true, false, false, false],
  ['127.0.0.1:5000', true, false, true, true],
  ['localhost:5000', false, false, true, true],
  ['::1', true, true, false, true],
  ['[::1]', false, false, true, true],
  ['localhost.example.org', false, false, false, false],
])('each test for loopback has its own syntax: %s', (text, ...expected) => {
  const tests = [looksLikeLoopback, isLoopback, isLoopbackRegistry, bindsToLoopback]

  expect(tests.map((test) => test(text))).toEqual(expected)
})
