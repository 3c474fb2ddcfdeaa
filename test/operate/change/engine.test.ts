import { writeFileSync } from 'node:fs'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { addonStage } from '../../../src/features/addons/plan.js'
import { type BalancerKind, balancerKinds, type Cluster } from '../../../src/model/cluster.js'
import { createFinalChecks } from '../../../src/operate/change/dns-placement.js'
import { planTree, runTree } from '../../../src/operate/change/engine.js'
import { recordApplied } from '../../../src/operate/state/applied.js'
import { expandStages } from '../../../src/plan/expand.js'
import { stepWork } from '../../../src/steps/work.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { fakeWorld } from '../support/fake-world.js'

const buildTestCluster = (
  controlPlanes: number,
  workers: number,
  balancers: number,
  balancer: BalancerKind = 'haproxy-keepalived',
): Cluster => {
  const text = renderInitialClusterFile(
    { name: 'fake', controlPlanes, workers, balancers, zones: 3 },
    balancer,
  )
  const { cluster, problems } = loadCluster(text, 'fake.yaml')
  if (!cluster) throw new Error(JSON.stringify(problems))
  return cluster
}

const clusters = fc
  .record({
    controlPlanes: fc.constantFrom(1, 3, 5),
    workers: fc.integer({ min: 0, max: 4 }),
    balancers: fc.constantFrom(0, 2, 3),
    balancer: fc.constantFrom(...balancerKinds),
  })
  .map(
    ({ controlPlanes, workers, balancers, balancer }): Cluster => ({
      ...buildTestCluster(controlPlanes, workers, balancers),
      balancer,
    }),
  )

describe('the tree of phases', () => {
  it('has work for every phase, and no work without a phase', () => {
    const phases = [...bootstrap, addonStage].flatMap((stage) =>
      stage.phases.map((phase) => phase.id),
    )
    expect(Object.keys({ ...stepWork, ...createFinalChecks({}, {}) }).sort()).toEqual(phases.sort())
  })

  it('orders every phase after its dependencies, in any cluster', () => {
    fc.assert(
      fc.property(clusters, (cluster) => {
        const slots = expandStages(cluster, bootstrap)
        const positions = new Map(slots.map((slot, i) => [slot.id, i]))
        for (const [i, slot] of slots.entries()) {
          for (const need of slot.needs) expect(positions.get(need)).toBeLessThan(i)
        }
      }),
    )
  })
})

describe('a plan', () => {
  it('is empty after it was applied, in any cluster; and planning writes nothing', async () => {
    // These machines cannot run Corosync. test/machines/virtual-ip/pacemaker.test.ts tests the same on real
    // ones.
    const withoutCorosync = clusters.filter(({ balancer }) => balancer !== 'haproxy-pacemaker')
    await fc.assert(
      fc.asyncProperty(withoutCorosync, async (cluster) => {
        const world = fakeWorld(cluster)
        try {
          const readOnlySession = await world.session(true)
          const firstPlan = await planTree(readOnlySession, world.tree)
          expect(firstPlan.steps.some((step) => step.state === 'todo')).toBe(true)
          expect(readOnlySession.pki).toBeUndefined()

          const session = await world.session()
          const outcome = await runTree(session, world.tree)
          expect(outcome.ok).toBe(true)

          const secondSession = await world.session()
          expect(
            (await planTree(secondSession, world.tree)).steps.filter(
              (step) => step.state !== 'done',
            ),
          ).toEqual([])
          expect((await runTree(secondSession, world.tree)).changed).toBe(0)
        } finally {
          world.remove()
        }
      }),
      { numRuns: 4 },
    )
  })

  it('changes one API machine after another, behind gates, if the machines of a cluster in service could not be observed', async () => {
    const world = fakeWorld(buildTestCluster(3, 2, 2))
    try {
      const session = await world.session()
      await runTree(session, world.tree)
      writeFileSync(session.state.served, '')
      world.disconnect()

      const { batches } = await planTree(await world.session(), world.tree)
      expect(batches.slice(0, 5).map((batch) => batch.machines)).toEqual([
        ['lb-1'],
        ['lb-2'],
        ['cp-1'],
        ['cp-2'],
        ['cp-3'],
      ])
      expect(batches.filter((batch) => batch.gate.length === 0)).toEqual([])

      // A machine that replaces a lost one does not wait until the lost one serves again.
      const replacementPlan = await planTree(await world.session(false, ['cp-2']), world.tree)
      const ungatedBatches = replacementPlan.batches.filter((batch) => batch.gate.length === 0)
      expect(new Set(ungatedBatches.flatMap((batch) => batch.machines))).toEqual(new Set(['cp-2']))

      // A machine that is still to be created interrupts nothing, so it joins before the others
      // change.
      const isRunning = async (name: string): Promise<boolean> => name !== 'cp-2'
      const scaleUpPlan = await planTree(await world.session(), { ...world.tree, isRunning })
      expect(scaleUpPlan.batches.flatMap((batch) => batch.machines)).not.toContain('cp-2')
      expect(scaleUpPlan.batches.filter((batch) => batch.gate.length === 0)).toEqual([])
    } finally {
      world.remove()
    }
  })

  it('does not guess what is missing on a machine that does not respond', async () => {
    const cluster = buildTestCluster(3, 0, 0)
    const world = fakeWorld(cluster)
    try {
      const session = await world.session()
      await runTree(session, world.tree)
      await recordApplied(session)
      writeFileSync(session.state.served, '')
      world.disconnect()

      const { steps } = await planTree(await world.session(true), world.tree)
      const reasons = steps.flatMap((step) =>
        step.machine === 'cp-1' && step.state !== 'done' ? [step.reason] : [],
      )

      expect([...new Set(reasons)]).toEqual([
        'connection refused',
        'not known until the machine responds',
      ])
    } finally {
      world.remove()
    }
  })

  it('covers 500 machines', async () => {
    const world = fakeWorld(buildTestCluster(5, 492, 3))
    try {
      const session = await world.session(true)
      const plan = await planTree(session, world.tree)
      expect(plan.steps.length).toBeGreaterThan(1500)
    } finally {
      world.remove()
    }
  })
})
