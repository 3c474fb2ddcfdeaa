import { expect, it } from 'vitest'
import { readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

const drill = setUpDrillLab('t-whole', readExampleSpec('stacked'))

it('the default cluster passes every fault with the full score, and a reboot fails no request', async () => {
  const { score, faults } = await drill()
  expect(score).toMatchObject({ value: 100, because: [] })
  expect(faults.find(({ id }) => id === 'worker-reboot').applications[0].says).toBe(
    'no request failed',
  )
})
