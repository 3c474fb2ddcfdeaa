import { expect, it } from 'vitest'
import { readExampleSpec } from '../../support/drill/drilled.js'
import { clusters } from '../../support/lab/clusters.js'

const lab = clusters('t-whole-one-member')
const file = lab.file('t-whole-one-member', readExampleSpec('single'))

it('a drill with one etcd member evaluates its faults, and finds the single point of failure', async () => {
  await lab.ok(['up', file])
  const { exit, out, err } = await lab.run(
    ['drill', file, '--only', 'proxy-kill,holder-power', '-o', 'json'],
    { limitMs: 900_000 },
  )

  console.log(err)
  const { faults, score } = JSON.parse(out)
  expect(Object.fromEntries(faults.map(({ id, verdict }) => [id, verdict]))).toEqual({
    'no-fault': 'pass',
    'proxy-kill': 'pass',
    'holder-power': 'fail',
    'probe-path-cut': 'pass',
  })
  expect(score.value).toBeLessThan(50)
  expect(exit).toBe(4)
})
