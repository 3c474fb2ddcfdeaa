import { describe, expect, it } from 'vitest'
import { addonStage } from '../../../src/features/addons/plan.js'
import { expandStages } from '../../../src/plan/expand.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { demo } from '../../support/demo.js'

describe('the steps of add-ons', () => {
  const slots = expandStages(demo, [...bootstrap, addonStage])
  const listPredecessors = (id) =>
    slots.find((slot) => slot.id === id).needs.flatMap((need) => [need, ...listPredecessors(need)])

  it('keep no other step waiting', () => {
    expect(slots.flatMap(({ needs }) => needs).filter((id) => id.startsWith('addons/'))).toEqual([])
  })

  it('wait for the API, and not for the checks, which need a network plugin', () => {
    for (const { id } of slots.filter(({ id }) => id.startsWith('addons/'))) {
      expect(listPredecessors(id)).toContain('control-plane/answer')
      expect(listPredecessors(id)).not.toContain('claims/hold')
    }
  })
})
