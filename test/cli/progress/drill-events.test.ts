import { expect, it } from 'vitest'
import { renderFaultDone } from '../../../src/cli/progress/drill-events.js'

const plain = new Proxy({}, { get: () => (text: string) => text })
const render = (fields) =>
  renderFaultDone(
    {
      ...{
        n: 2,
        of: 3,
        title: 'Fault',
        victims: [],
        verdict: 'pass',
        safety: 'valid',
        reasons: [],
      },
      ...{
        probe: 'new connection',
        spanMs: 0,
        longestMs: 0,
        predictedMs: null,
        redundancyMs: null,
      },
      ...fields,
    },
    { good: '+' },
    plain,
  )

it('says whose requests have not failed, and whose have', () => {
  const others = [
    { probe: 'writes', spanMs: 41_000 },
    { probe: 'new connection', spanMs: 40_000 },
  ]

  expect(render({ probe: 'pod to Service to pod', others })).toEqual([
    '+ 2/3 Fault  no request between pods failed  pass',
    '    other clients failed: new API connections for 40 s and API writes for 41 s',
  ])
})

it('marks a control', () => {
  expect(render({ isControl: true, probe: 'writes', spanMs: 8000, longestMs: 8000 })).toEqual([
    '+ 2/3 Fault (control)  API writes failed for 8.0 s (longest run 8.0 s)  pass',
  ])
})
