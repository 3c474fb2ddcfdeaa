import { mkdirSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { problem } from '../../../../src/model/problem.js'
import { buildStepTree } from '../../../../src/operate/change/contribution.js'
import { refuseMissingMachines } from '../../../../src/operate/change/guards/machines.js'
import { runPlanGuards } from '../../../../src/operate/change/guards.js'
import { smokeTestNewBinaries } from '../../../../src/operate/reconcile/machines/node-smoke-tests.js'
import { isDowngrade } from '../../../../src/operate/reconcile/validation/supported-changes.js'
import { postponeUpgradeRefusals } from '../../../../src/operate/reconcile/versions/unfinished-upgrade.js'
import { writeApplied, writeIntended } from '../../../../src/operate/state/applied.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import { demo } from '../../../support/demo.js'
import { buildBaseline, listProblemNames, planWith } from '../../support/baseline.js'
import { buildChangeRecord, newStateForEachTest } from '../../support/state-root.js'

newStateForEachTest()

const [from, to] = ['v1.36.3', 'v1.37.3']
const running = { ...demo, kubernetesVersion: from }
const upgraded = { ...demo, kubernetesVersion: to }

const buildUpgradeRecord = (cluster) =>
  buildChangeRecord(cluster, { generation: 2, versionChange: { from, to, ended: false } })

const openSession = async (cluster, { isUnfinished = true, applied = running } = {}) => {
  const state = getStateDir(demo.name, 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, buildChangeRecord(applied))
  if (isUnfinished) await writeIntended(state, buildUpgradeRecord(upgraded))

  return { cluster, state, ctx: { inService: async () => true } }
}

describe.each([
  ['removes', { previous: { machines: demo.machines.slice(-1) } }],
  ['replaces', { dataLost: ['w-2'] }],
])('a command that %s a machine', (_, options) => {
  const refusal = problem('kubelets-too-old', { minor: 30, from, to })
  const losses = [{ loses: 'replica', application: 'Deployment shop/web', problem: refusal }]
  const statuses = [
    { state: 'todo', reason: 'kubelet changes', interrupts: ['kubelet'], losses },
    { state: 'blocked', problem: refusal },
  ]

  const buildDrain = async (status, session, buildOptions = options) => {
    const drain = { observe: async () => status, run: async () => {} }
    const contribution = await postponeUpgradeRefusals(session, buildOptions)
    return buildStepTree([{ work: { 'nodes/drain': drain } }, contribution]).work['nodes/drain']
  }

  const listRefusals = async (drain) => {
    const step = { ...(await drain.observe({}, 'w-1')), machine: 'w-1' }
    return runPlanGuards(buildBaseline({ kind: 'apply' }), planWith(step), {})
  }

  it.each(statuses)(
    'is not refused for a $state drain of an unfinished upgrade',
    async (status) => {
      const session = await openSession(upgraded)
      const drain = await buildDrain(status, session)

      expect(await listRefusals(drain)).toEqual([])
      expect(await drain.observe({}, 'w-1')).toMatchObject({
        reason: expect.stringContaining(refusal.code),
        interrupts: ['kubelet'],
      })
      expect(await listRefusals(await buildDrain(status, session, {}))).toEqual([refusal])
    },
  )

  it.each(statuses)('is refused for a $state drain of a new upgrade', async (status) => {
    const session = await openSession(upgraded, { isUnfinished: false })

    expect(await listRefusals(await buildDrain(status, session))).toEqual([refusal])
  })

  it('stops at a drain that is still blocked', async () => {
    const drain = await buildDrain(statuses[1], await openSession(upgraded))

    await expect(drain.run({}, 'w-1')).rejects.toMatchObject({ problem: refusal })
  })
})

it('a machine whose removal an unfinished upgrade has accepted refuses no later command', () => {
  const without = (count) => ({ ...upgraded, machines: demo.machines.slice(0, -count) })

  const listRefusals = (cluster, intended) =>
    listProblemNames(
      refuseMissingMachines(buildBaseline({ kind: 'apply' }, { cluster, intended }, running)),
    )

  expect(listRefusals(without(1), buildUpgradeRecord(without(1)))).toEqual([])
  expect(listRefusals(without(2), buildUpgradeRecord(without(1)))).toEqual(['machines-not-in-file'])
  expect(listRefusals(without(1), buildUpgradeRecord(upgraded))).toEqual(['machines-not-in-file'])
})

describe('a control plane on a new host', () => {
  const host = demo.machines.find(({ name }) => name === 'cp-2')
  const machines = demo.machines.map((machine) =>
    machine === host ? { ...machine, address: '10.99.0.99' } : machine,
  )

  const goBack = async (responds: boolean, records = {}) =>
    isDowngrade(await openSession({ ...running, machines }, records), {
      previous: { machines: [host], responds: async () => responds },
    })

  it('replaces a failed one while an unfinished upgrade goes back', async () => {
    expect(await goBack(false)).toBe(true)
  })

  it('replaces no working one', async () => {
    await expect(goBack(true)).rejects.toThrow('Q4163')
  })

  it('is refused in a new downgrade', async () => {
    await expect(goBack(false, { isUnfinished: false, applied: upgraded })).rejects.toThrow('Q4163')
  })
})

describe('the steps that test a node with its new binaries', () => {
  const listTestedPhases = async (spec, options) => {
    const session = await openSession({ ...upgraded, ...spec })
    return Object.keys((await smokeTestNewBinaries(session, options)).around ?? {})
  }

  it('are the same if a machine is replaced', async () => {
    const phases = await listTestedPhases({}, {})

    expect(phases).toContain('machines/install')
    expect(await listTestedPhases({}, { dataLost: ['w-2'] })).toEqual(phases)
  })

  it('are only those around the drain if the network changes', async () => {
    expect(await listTestedPhases({ balancer: 'node-local' }, {})).toEqual([
      'nodes/drain',
      'nodes/uncordon',
    ])
  })

  it('do not stop a recovery', async () => {
    expect(await listTestedPhases({}, { dataLost: ['cp-2'], addons: 'none' })).toEqual([])
  })
})
