import fc from 'fast-check'
import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { planTree, runTree } from '../../../src/operate/change/engine.js'
import { blockUnplannedSteps } from '../../../src/operate/change/unplanned-steps.js'
import { mayRun, withConsequences } from '../../../src/plan/consequences.js'
import { planSteps, runSteps } from '../../../src/run/runner.js'
import { fakeWorld } from '../support/fake-world.js'

/**
 * Steps that each depend on some earlier ones. A step that runs can make later ones necessary, and
 * so can drift after planning.
 */
const graphs = fc.array(
  fc.record({
    needs: fc.array(fc.nat(), { maxLength: 2 }),
    isOpen: fc.boolean(),
    opens: fc.nat(),
    drifts: fc.integer({ min: 0, max: 5 }),
  }),
  { minLength: 1, maxLength: 12, size: 'max' },
)

const planAndRun = async (graph) => {
  const pendingSteps = new Set(graph.flatMap(({ isOpen }, i) => (isOpen ? [i] : [])))
  const performedIds = []
  const steps = graph.map(({ needs, opens }, i) => ({
    id: `step/${i}`,
    needs: i === 0 ? [] : needs.map((need) => `step/${need % i}`),
    lane: 'any',
    observe: async () =>
      pendingSteps.has(i) ? { state: 'todo', reason: 'open' } : { state: 'done' },
    run: async () => {
      performedIds.push(`step/${i}`)
      pendingSteps.add(i + 1 + (opens % 3))
    },
  }))

  const plan = { steps: withConsequences(await planSteps(steps), []) }
  for (const [i, { drifts }] of graph.entries()) if (drifts === 0) pendingSteps.add(i)

  const { results } = await runSteps(
    blockUnplannedSteps(steps, plan, { everyMs: 1, withinMs: 0 }),
    {
      emit: () => {},
      nowMs: () => 0,
    },
  )

  return {
    plannedIds: plan.steps.filter(mayRun).map(({ id }) => id),
    performed: performedIds,
    results,
  }
}

it('no run performs a step that its plan does not name, whatever has changed since, and it says which it has left out', async () => {
  let blockedCount = 0
  const property = fc.asyncProperty(graphs, async (graph) => {
    const { plannedIds, performed: performedIds, results } = await planAndRun(graph)
    expect(plannedIds).toEqual(expect.arrayContaining(performedIds))

    for (const { step, problem } of results.filter(({ outcome }) => outcome === 'blocked')) {
      blockedCount++
      expect([plannedIds.includes(step), problem.code, problem.data.step]).toEqual([
        false,
        problemCodes['plan-outdated'],
        step,
      ])
    }
  })

  await fc.assert(property, { numRuns: 300 })
  expect(blockedCount).toBeGreaterThan(0)
})

it('a step that appears pending only for a moment is not blocked', async () => {
  const responses = [{ state: 'todo', reason: 'the API responds too slowly' }, { state: 'done' }]
  const [step] = blockUnplannedSteps(
    [{ id: 'a', observe: async () => responses.shift() }],
    { steps: [] },
    { everyMs: 1, withinMs: 60_000 },
  )

  expect(await step.observe()).toEqual({ state: 'done' })
})

it('a plan shows a step as pending if it always follows a pending one, and as conditional if it only waits for one', () => {
  const step = (id, state, ...needs) => ({ id, title: `title of ${id}`, state, needs })
  const steps = [
    step('drain', 'todo'),
    step('start', 'done', 'drain'),
    step('uncordon', 'done', 'start'),
    step('other', 'done'),
  ]

  expect(
    withConsequences(steps, [{ id: 'uncordon', follows: [{ phase: 'drain', of: 'all' }] }]),
  ).toEqual([
    steps[0],
    { ...steps[1], conditional: true },
    { ...steps[2], state: 'todo', reason: 'after: title of drain' },
    steps[3],
  ])
})

it('the plan of the real phases names every step that repairs damaged machines', async () => {
  const { cluster } = loadCluster(
    renderInitialClusterFile({
      name: 'fake',
      controlPlanes: 3,
      workers: 2,
      balancers: 2,
      zones: 3,
    }),
    'fake.yaml',
  )
  const world = fakeWorld(cluster)
  const damages = fc.array(
    fc.record({ machine: fc.constantFrom(...cluster.machines), file: fc.nat() }),
    { minLength: 1, maxLength: 4 },
  )

  let repairs = 0
  try {
    await runTree(await world.session(), world.tree)
    const property = fc.asyncProperty(damages, async (lostFiles) => {
      const { fleet } = await world.session(true)
      for (const { machine, file } of lostFiles) {
        const { files } = fleet.machine(machine.name)
        // A repair does not cover lost etcd data.
        const paths = [...files.keys()].filter((path) => !path.includes('etcd-member'))
        files.delete(paths[file % paths.length])
      }

      const plan = await planTree(await world.session(true), world.tree)
      const { results } = await runTree(await world.session(), world.tree)
      const performedIds = results.flatMap(({ step, outcome }) =>
        outcome === 'changed' ? [step] : [],
      )

      repairs += performedIds.length
      expect(plan.steps.filter(mayRun).map(({ id }) => id)).toEqual(
        expect.arrayContaining(performedIds),
      )
    })

    await fc.assert(property, { numRuns: 10 })
    expect(repairs).toBeGreaterThan(0)
  } finally {
    world.remove()
  }
})
