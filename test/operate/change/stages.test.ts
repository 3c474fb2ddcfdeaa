import { expect, it } from 'vitest'
import { collectStages, withStageEvents } from '../../../src/operate/change/stages.js'

it('counts parallel steps of a stage once, and not its wait for other stages', () => {
  const periods = {
    short: [200, 300],
    long: [100, 500],
    later: [400, 600],
    last: [9000, 9050],
  } as const

  const steps = Object.keys(periods).map((id) => ({ id, stage: 'balancer' }))
  const collector = collectStages(() => {})
  let nowMs = 0

  const emit = withStageEvents(
    { stages: [{ id: 'balancer', title: 'Load balancers' }], steps },
    collector.emit,
    () => nowMs,
  )

  for (const [step, [fromMs, toMs]] of Object.entries(periods)) {
    nowMs = toMs
    emit({ type: 'step.done', step, title: step, ms: toMs - fromMs, changed: true })
  }

  expect(collector.stages).toEqual([{ id: 'balancer', title: 'Load balancers', ms: 550 }])
})
