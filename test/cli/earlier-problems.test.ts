import { expect, it } from 'vitest'
import { getProblemTexts } from '../../src/model/codes.js'

it.each(['Q4171', 'Q4172'])('%s reads well without the reason that older journals lack', (code) => {
  const render = (data) => getProblemTexts({ code, severity: 'error', data }).message

  expect(render({ seconds: 9, reason: 'why' })).toBe(`${render({ seconds: 9 })}: why`)
})
