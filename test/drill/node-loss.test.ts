import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { monotonicMs } from '../../src/base/clock.js'
import { defaultCluster } from '../../src/config/init.js'
import { getTiming } from '../../src/config/timing.js'
import { runDrill } from '../../src/drill/drill.js'
import { evaluateRecordedFault } from '../../src/drill/evaluate-fault.js'
import { faultTable } from '../../src/drill/faults/table.js'
import { isNodeLoss, waitForReaction } from '../../src/drill/node-loss.js'
import { getDrillExitStatus } from '../../src/drill/report/verdict.js'
import { getApplicationLimitMs } from '../../src/drill/wait-for-applications.js'
import * as objects from '../impact/support/objects.js'
import { buildApiState, toCluster } from './kubeconfig/support/api-state.js'
import { FakeEnvironment } from './support/fake-environment.js'

const baseDir = mkdtempSync(join(tmpdir(), 'drill-'))
afterAll(() => rmSync(baseDir, { recursive: true, force: true }))
let runs = 0

const url = 'http://web.shop.svc/'
const on = (...machines) => machines.map((machine) => ({ pod: 'web', machine, ready: true }))

const createEnvironment = (scripts, replicas?, fields = {}) =>
  Object.assign(new FakeEnvironment({ 'quorum-lost': { outageMs: Infinity }, ...scripts }), {
    application: replicas && { url, service: 'shop/web', replicas },
    ...fields,
  })

const drill = async (environment, select = { only: ['worker-power'] }, options = {}) => {
  const result = await runDrill(environment, {
    directory: join(baseDir, String(++runs)),
    quorate: '0.0.0',
    select,
    seed: 7,
    baselineMs: 100,
    emit: () => {},
    signal: new AbortController().signal,
    pace: { holdMs: 350, settleMs: 120 },
    ...options,
  })

  const fault = result.report.faults.find(
    ({ id }) => id === select.only?.[0] || id === 'worker-power',
  )
  return { ...result, fault, heldMs: fault && fault.times.healedMs - fault.times.effectiveMs }
}

describe.concurrent('a lost node', { timeout: 60_000 }, () => {
  it('stays away until Kubernetes has reacted, also without a probe', async () => {
    const { fault, heldMs } = await drill(
      createEnvironment({ 'worker-power': { reactionMs: 2000 } }),
    )

    expect(fault.verdict).toBe('pass')
    expect(heldMs).toBeGreaterThan(2000)
  })

  it('returns without a reaction if the API is down without it', async () => {
    const script = { outageMs: Infinity, reactionMs: Infinity }
    const { fault, heldMs } = await drill(createEnvironment({ 'worker-power': script }))

    expect(fault.reasons).toMatchObject([{ kind: 'service-never-returned' }])
    expect(heldMs).toBeLessThan(30_000)
  })

  it.each([
    ['some', 2],
    ['all', 1],
  ])('stays away beyond the limit while %s requests fail', async (_, every) => {
    const script = { application: { outageMs: 5000, every } }
    const { fault } = await drill(
      createEnvironment({ 'worker-power': script }, on('w-1', 'w-2'), { applicationLimitMs: 500 }),
    )

    expect(fault.applications).toMatchObject([
      { verdict: 'fail', says: expect.stringMatching(/during [45]\.\d+ s, limit 0\.50 s$/) },
    ])
  })

  it('passes an application that is down until another node takes over, within its limit', async () => {
    const script = { application: { outageMs: 1500 } }
    const { report } = await drill(createEnvironment({ 'worker-power': script }, on('w-1')))

    expect(report.applications).toMatchObject([{ verdict: 'pass' }])
  })

  it('returns after the limit of an application that has no other replica', async () => {
    const script = { application: { outageMs: Infinity } }
    const { fault, heldMs } = await drill(
      createEnvironment({ 'worker-power': script }, on('w-1'), { applicationLimitMs: 500 }),
    )

    expect(fault.applications[0].says).toContain('until the fault was reverted')
    expect(heldMs).toBeLessThan(30_000)
  })

  it('is not evaluated if its record shows no reaction', async () => {
    const { directory } = await drill(createEnvironment({}))
    const faultDirectory = join(directory, 'faults/002-worker-power')
    const file = join(faultDirectory, 'timeline.json')
    const reactionProof = { proven: false, says: 'not seen' }
    writeFileSync(
      file,
      JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), reactionProof }),
    )

    expect(await evaluateRecordedFault({ directory: faultDirectory })).toMatchObject({
      verdict: 'not-evaluated',
      reasons: [{ says: 'not seen' }],
    })
  })
})

describe.concurrent('the victim', { timeout: 60_000 }, () => {
  it.each(['w-1', 'w-2'])('is %s if the replica has moved there in a lab', async (machine) => {
    const move = () => environment.application.replicas.splice(0, 1, ...on(machine))
    const environment = createEnvironment({ 'holder-power': { onInject: move } }, on('w-1'))
    const { fault, report } = await drill(environment, { profile: 'quick' })

    expect(fault.victim.machines).toEqual([machine])
    expect(report.applications).toMatchObject([{ verdict: 'pass' }])
  })

  it.each([
    ['w-1', 'w-2'],
    ['w-2', 'w-1'],
  ])('spares %s, which has the only pod of another workload', async (spared, expected) => {
    const pods = [objects.pod('db', spared)]
    const nodes = ['w-1', 'w-2'].map((name) => objects.node(name))
    const environment = createEnvironment({}, on('w-1', 'w-2'), {
      objects: objects.cluster(pods, { nodes }),
    })

    const { fault } = await drill(environment, { only: ['worker-freeze'] })
    expect(fault.victim.machines).toEqual([expected])
  })

  it.each([
    ['w-1', 'w-1', ['w-1'], 'pass'],
    ['w-1', 'w-2', undefined, 'not-evaluated'],
    [undefined, 'w-1', undefined, 'not-evaluated'],
  ])(
    'on hosts, with %s confirmed and the replica on %s, is %j',
    async (confirmed, machine, victims, verdict) => {
      const environment = createEnvironment({}, on(machine), { hasPowerSwitch: true })
      environment.computer.lab = false

      const confirmedLosses = confirmed && [{ machine: confirmed, applications: [url] }]
      const { fault, report, complete } = await drill(
        environment,
        { profile: 'quick' },
        { confirmedLosses },
      )

      expect(fault?.victim.machines).toEqual(victims)
      expect(report.applications).toMatchObject([{ verdict }])
      expect([complete, getDrillExitStatus(report)]).toEqual([true, 0])
    },
  )
})

it('names the node to which Kubernetes did not react, and the error of the API', async () => {
  const isNodeReady = async (name) => name !== 'w-1' && Promise.reject(new Error('refused'))
  const proof = await waitForReaction({ isNodeReady }, ['w-1', 'w-2'], {
    lostMs: monotonicMs(),
    untilMs: monotonicMs() + 100,
    isHopeless: () => false,
    signal: new AbortController().signal,
  })

  expect(proof).toEqual({
    proven: false,
    says: expect.stringMatching(/to mark w-2 as not ready within .* \(refused\)$/),
  })
})

it.each([
  ['worker-power', 'w-1', true],
  ['control-plane-power', 'cp-1', true],
  ['worker-isolated', 'w-1', true],
  ['worker-freeze', 'w-1', true],
  ['holder-power', 'lb-1', false],
  ['worker-reboot', 'w-1', false],
  ['control-plane-isolated', 'cp-1', false],
  ['control-planes-lost', 'cp-1', false],
  ['workers-cut', 'w-1', false],
])('%s on %s waits for Kubernetes: %s', (id, victim, expected) => {
  const cluster = defaultCluster()
  const victims = cluster.machines.filter(({ name }) => name === victim)

  expect(
    isNodeLoss(
      faultTable.find((fault) => fault.id === id),
      victims,
      cluster,
    ),
  ).toBe(expected)
})

it.each([
  ['with a kubeconfig', 'w-1', false, 60_000],
  // 15 s for the lease, 4.4 s of retries, 2.5 s to start, and then the 60 s of a worker.
  ['with a kubeconfig', 'cp-1', false, 81_900],
  ['over SSH', 'cp-1', false, 2000],
  ['over SSH', 'cp-1', true, 38_200],
])(
  '%s, limits an application after the loss of %s (replica: %s)',
  (access, victim, losesReplica, limitMs) => {
    const cluster = access === 'over SSH' ? defaultCluster() : toCluster(buildApiState('cp-1 w-1'))
    const victims = cluster.machines.filter(({ name }) => name === victim)
    const environment = { cluster, timing: getTiming(cluster) }

    expect(getApplicationLimitMs(environment, victims, 2000, losesReplica)).toBe(limitMs)
  },
)
