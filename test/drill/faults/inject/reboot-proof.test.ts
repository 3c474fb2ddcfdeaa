import { expect, it } from 'vitest'
import { verifyRebootStarted } from '../../../../src/drill/faults/inject/reboot-injector.js'

it.each([
  ['first', 'second', true],
  ['first', undefined, true],
  ['first', 'first', false],
  [undefined, 'first', false],
  [undefined, undefined, false],
])('boot ID %s before the fault and %s after it proves a reboot: %s', (before, after, proven) => {
  expect(verifyRebootStarted(after, before).proven).toBe(proven)
})
