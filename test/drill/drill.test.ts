import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { type DrillResult, runDrill } from '../../src/drill/drill.js'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { summarizeReport } from '../../src/drill/report/summary.js'
import type { EventBody } from '../../src/model/event.js'
import { ProblemError } from '../../src/model/problem.js'
import { neverMs } from '../support/never.js'
import { FakeEnvironment, type FakeFaultEffects } from './support/fake-environment.js'

// Real faults are active for seconds. These tests only cover order, recording and verdicts.
const quickPace = { holdMs: 350, settleMs: 120 }

const baseDir = mkdtempSync(join(tmpdir(), 'drill-'))
afterAll(() => rmSync(baseDir, { recursive: true, force: true }))
let runs = 0

const noOutage: FakeFaultEffects = { outageMs: 0 }
const outage: FakeFaultEffects = { outageMs: Number.POSITIVE_INFINITY }

const drill = (
  environment: FakeEnvironment,
  only: string[],
  overrides: Partial<Parameters<typeof runDrill>[1]> = {},
): Promise<DrillResult> =>
  runDrill(environment, {
    directory: join(baseDir, String(++runs)),
    quorate: '0.0.0',
    select: { only },
    seed: 7,
    baselineMs: 250,
    emit: () => {},
    signal: new AbortController().signal,
    pace: quickPace,
    ...overrides,
  })

/** Runs a drill and returns its events. */
const collectEvents = async (
  environment: FakeEnvironment,
  only: string[],
): Promise<EventBody[]> => {
  const events: EventBody[] = []
  await drill(environment, only, { emit: (event) => events.push(event) })
  return events
}

const getVerdicts = (result: DrillResult): Record<string, string> =>
  Object.fromEntries(result.report.faults.map((fault) => [fault.id, fault.verdict]))

const getReasonKinds = (result: DrillResult, id: string): string[] =>
  result.report.faults.find((fault) => fault.id === id)?.reasons.map((reason) => reason.kind) ?? []

describe.concurrent('a drill', () => {
  it('leaves out the loss of a node that has left the cluster, and is complete', async () => {
    const fake = new FakeEnvironment({})
    const methods = Object.getOwnPropertyNames(FakeEnvironment.prototype)
    const machines = fake.cluster.machines.map((machine) =>
      machine.name === 'w-1' ? { ...machine, name: 'w-9' } : machine,
    )
    const environment = {
      ...fake,
      ...Object.fromEntries(methods.map((name) => [name, fake[name].bind(fake)])),
      computer: { ...fake.computer, lab: false },
      hasPowerSwitch: true,
      followNodes: async () => ({ ...fake.cluster, machines }),
    }

    const select = { only: ['machine-power'], zone: 'a' }
    const { report, head, complete } = await drill(environment, [], { select })

    expect(report.faults.flatMap(({ victim }) => victim.machines)).toEqual(['lb-1', 'cp-1'])
    expect(head.leftOut.at(-1).because).toBe('w-1 left the cluster during the drill')
    expect(complete).toBe(true)
  })

  it('starts the checks during the measurement', async () => {
    const environment = new FakeEnvironment({})
    const interruption = new AbortController()
    const waitForChecks = environment.waitForChecks.bind(environment)

    // The measurement never settles. It ends when the checks start, or at its deadline of a minute.
    environment.waitForChecks = (...args) => {
      if (environment.calls.includes('undo no-fault')) interruption.abort()
      return waitForChecks(...args)
    }

    const deadlineMs = performance.now() + 60_000
    await drill(environment, ['no-fault'], {
      pace: { ...quickPace, settleMs: neverMs },
      signal: interruption.signal,
    })

    expect(interruption.signal.aborted).toBe(true)
    expect(performance.now()).toBeLessThan(deadlineMs)
  })

  it('starts the checks after the measurement at the lowest request rate', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.isAtLowestRate = true

    // The checks of the fake cluster pass at once.
    const settleMs = 2000
    const { report } = await drill(environment, ['no-fault'], { pace: { ...quickPace, settleMs } })
    const [control] = report.faults

    expect(control?.verdict).toBe('pass')
    expect(control?.redundancy.tookMs).toBeGreaterThanOrEqual(settleMs)
  })

  it('passes a short outage with proofs, no lost write and a revert, between both controls', async () => {
    const environment = new FakeEnvironment({
      'apiserver-kill': { outageMs: 60 },
      'quorum-lost': outage,
    })
    const result = await drill(environment, ['apiserver-kill'])

    expect(getVerdicts(result)).toEqual({
      'no-fault': 'pass',
      'apiserver-kill': 'pass',
      'quorum-lost': 'pass',
    })
    expect(result.complete).toBe(true)

    const [fault] = result.report.faults.filter((candidate) => candidate.id === 'apiserver-kill')
    expect(fault?.measured[0]).toMatchObject({ probe: 'new connection' })
    expect(fault?.measured[0]?.spanMs).toBeGreaterThan(20)
    expect(fault?.measured[0]?.spanMs).toBeLessThan(150)
    expect(fault?.safety.acknowledgedWrites).toBeGreaterThan(20)
    expect(fault?.victim).toEqual({ role: 'API server behind the endpoint', machines: ['cp-1'] })
    expect(fault?.domains).toEqual([{ kind: 'component', name: 'API server' }])
    expect(result.report.score.because.join()).not.toContain('detector')
    expect(environment.calls.filter((call) => call.startsWith('inject'))).toEqual([
      'inject no-fault',
      'inject apiserver-kill',
      'inject quorum-lost',
    ])
  })

  it('fails because of a long outage, a lost write, or missing redundancy; the last one ends the drill', async () => {
    const environment = new FakeEnvironment({
      'apiserver-kill': { outageMs: 300 },
      'proxy-kill': { losesWrite: true },
      'proxy-stop': { redundancyMs: Number.POSITIVE_INFINITY },
      'quorum-lost': outage,
    })

    const result = await drill(environment, ['apiserver-kill', 'proxy-kill', 'proxy-stop'])

    expect(getVerdicts(result)).toEqual({
      'no-fault': 'pass',
      'apiserver-kill': 'fail',
      'proxy-kill': 'fail',
      'proxy-stop': 'fail',
      'quorum-lost': 'not-evaluated',
    })
    expect(getReasonKinds(result, 'apiserver-kill')).toEqual(['outage-over-budget'])
    expect(getReasonKinds(result, 'proxy-kill')).toEqual(['safety-violated'])
    expect(getReasonKinds(result, 'proxy-stop')).toEqual(['redundancy-not-back'])
    expect(result.problem?.code).toBe('Q6303')
    expect(result.complete).toBe(false)
    expect(result.notes.join()).toContain('not drilled to their end')
    // Reverted at the start, and again before the drill ends.
    expect(environment.calls.filter((call) => call === 'undo open faults')).toHaveLength(2)
  })

  it('never passes a fault without a proof of its effect or its end, or without an injection', async () => {
    const environment = new FakeEnvironment({
      'apiserver-kill': { proven: false },
      'proxy-kill': { undoProven: false },
      'scheduler-kill': { injectFails: 'no such process' },
      'quorum-lost': outage,
    })

    const result = await drill(environment, ['apiserver-kill', 'proxy-kill', 'scheduler-kill'])

    expect(getVerdicts(result)).toMatchObject({
      'apiserver-kill': 'not-evaluated',
      'proxy-kill': 'fail',
      'scheduler-kill': 'not-evaluated',
    })
    expect(getReasonKinds(result, 'apiserver-kill')).toContain('fault-not-effective')
    expect(getReasonKinds(result, 'proxy-kill')).toEqual(['fault-not-undone'])
    expect(
      result.report.faults.find((fault) => fault.id === 'scheduler-kill')?.reasons[0]?.says,
    ).toContain('no such process')
    // A partial injection is reverted, too.
    expect(environment.calls).toContain('undo scheduler-kill')
  })

  it('attributes no outage to the cluster if this computer was suspended', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.scripts['proxy-kill'] = {
      outageMs: 300,
      onInject: () => {
        environment.totalSuspendedMs += 40_000
      },
    }

    const result = await drill(environment, ['proxy-kill'])

    expect(getVerdicts(result)).toEqual({
      'no-fault': 'pass',
      'proxy-kill': 'not-evaluated',
      'quorum-lost': 'pass',
    })
    expect(result.report.faults[1]?.reasons[0]?.says).toContain(
      'this computer was suspended for 40 s',
    )
  })

  it('fails if the control with a real outage does not detect it', async () => {
    const result = await drill(new FakeEnvironment({ 'quorum-lost': noOutage }), ['apiserver-kill'])

    expect(getVerdicts(result)).toMatchObject({ 'apiserver-kill': 'pass', 'quorum-lost': 'fail' })
    expect(getReasonKinds(result, 'quorum-lost')).toEqual(['control-missed'])
    expect(result.report.score.value).toBeLessThanOrEqual(79)
    expect(result.report.domains.filter((domain) => domain.verdict === 'proven')).toEqual([])
    expect(result.report.score).toMatchObject({ void: true, because: ['a control failed'] })
    expect(summarizeReport(result.report).sentence).toContain('the measurements are not reliable')
  })

  it('disproves nothing if requests also failed without a fault', async () => {
    const getDomainVerdict = (result: DrillResult): string | undefined =>
      result.report.domains.find((domain) => domain.domain === 'API server')?.verdict

    const quiet = await drill(
      new FakeEnvironment({ 'apiserver-kill': outage, 'quorum-lost': outage }),
      ['apiserver-kill'],
    )

    expect(getDomainVerdict(quiet)).toBe('disproved')

    const noisy = await drill(
      new FakeEnvironment({
        'no-fault': { outageMs: 80 },
        'apiserver-kill': outage,
        'quorum-lost': outage,
      }),
      ['apiserver-kill'],
    )

    expect(getReasonKinds(noisy, 'no-fault')).toEqual(['control-disturbed'])
    expect(getDomainVerdict(noisy)).toBe('not proven')
    expect(summarizeReport(noisy.report).sentence).toContain('also failed without a fault')
  })

  it('fails if a required check did not detect the fault', async () => {
    const check = 'virtual-ip/one-holder'
    const detectedRun = await drill(
      new FakeEnvironment({
        'keepalived-freeze': { failingChecks: [check] },
        'quorum-lost': outage,
      }),
      ['keepalived-freeze'],
    )

    expect(getVerdicts(detectedRun)).toMatchObject({ 'keepalived-freeze': 'pass' })

    const undetectedRun = await drill(new FakeEnvironment({ 'quorum-lost': outage }), [
      'keepalived-freeze',
    ])
    expect(getReasonKinds(undetectedRun, 'keepalived-freeze')).toEqual(['claim-not-seen'])
  })

  it('rejects an unhealthy cluster unless forced', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.healthy = false
    await expect(drill(environment, ['apiserver-kill'])).rejects.toMatchObject({
      problem: { code: 'Q6302' },
    })
    expect(environment.calls).toEqual(['undo open faults'])

    const forced = await drill(environment, ['apiserver-kill'], { force: true })
    expect(forced.report.faults).toHaveLength(3)
  })

  it('reverts and reports faults of an earlier drill', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.leftovers = [
      { what: 'cp-1: rules of a cut network', ok: true },
      { what: 'w-1: no response: connection refused', ok: false },
    ]

    const notes = (await collectEvents(environment, ['proxy-kill'])).flatMap((event) =>
      event.type === 'note' ? [event.text] : [],
    )

    expect(notes).toEqual([
      'left by an earlier drill, reverted: cp-1: rules of a cut network',
      'faults may be left on w-1: no response: connection refused',
      'measuring with 150 requests per second, so outages are accurate to 20 ms',
    ])
  })

  it('injects no fault if something else has failed since the last one', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(environment, ['proxy-kill', 'keepalived-kill'], {
      emit: (event) => {
        if (event.type === 'drill.fault.done' && event.fault === 'proxy-kill') {
          environment.healthy = false
        }
      },
    })

    expect(getVerdicts(result)).toMatchObject({
      'proxy-kill': 'pass',
      'keepalived-kill': 'not-evaluated',
      'quorum-lost': 'not-evaluated',
    })
    expect(result.problem?.code).toBe('Q6303')
    expect(environment.calls).not.toContain('inject keepalived-kill')
  })

  it('injects nothing if the cluster already fails under the requests of the drill', async () => {
    const environment = new FakeEnvironment({
      'no-fault': { redundancyMs: Number.POSITIVE_INFINITY },
      'quorum-lost': outage,
    })
    const waits = vi.spyOn(environment, 'waitForChecks')
    const result = await drill(environment, ['proxy-kill'])

    expect(result.problem?.code).toBe('Q6307')
    expect(environment.calls).not.toContain('inject proxy-kill')
    // The first wait is before the requests begin.
    expect(
      waits.mock.calls.slice(1).reduce((sumMs, [deadlineMs]) => sumMs + deadlineMs, 0),
    ).toBeLessThanOrEqual(20_000)
  })

  it('does not wait for the watch of an unresponsive server after Ctrl-C', async () => {
    const stop = new AbortController()
    const environment = new FakeEnvironment({})
    const measure = environment.measure.bind(environment)
    environment.measure = async (sink) => ({
      ...(await measure(sink)),
      endSet: () => new Promise(() => setImmediate(() => stop.abort())),
    })

    const result = await drill(environment, ['proxy-kill'], { signal: stop.signal })

    expect(result.head.state).toBe('interrupted')
    expect(getVerdicts(result)).toMatchObject({ 'no-fault': 'not-evaluated' })
  })

  it('ends, even if forced, when a fault cannot be reverted', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.healthy = false
    environment.scripts['proxy-kill'] = {
      undoProven: false,
      onInject: () =>
        environment.leftovers.push({ what: 'lb-1: Proxy killed: still there', ok: false }),
    }

    const result = await drill(environment, ['proxy-kill', 'keepalived-kill'], { force: true })

    expect(result.problem?.code).toBe('Q6303')
    expect(environment.calls).not.toContain('inject keepalived-kill')
  })

  it('rejects an unknown fault', async () => {
    const rejection = await drill(new FakeEnvironment({}), ['apiserver-kil']).catch(
      (error: AggregateError) => error,
    )

    expect((rejection as AggregateError).errors[0]).toBeInstanceOf(ProblemError)
    expect((rejection as AggregateError).errors[0].problem.code).toBe('Q6001')
  })

  it('reverts the open fault after Ctrl-C, then stops, and reports the run as incomplete', async () => {
    const stop = new AbortController()
    const environment = new FakeEnvironment({
      'proxy-kill': { outageMs: Number.POSITIVE_INFINITY, onInject: () => stop.abort() },
      'quorum-lost': outage,
    })
    const result = await drill(environment, ['apiserver-kill', 'proxy-kill', 'keepalived-kill'], {
      signal: stop.signal,
    })

    expect(environment.calls.slice(-2)).toEqual(['inject proxy-kill', 'undo proxy-kill'])
    expect(result.complete).toBe(false)
    expect(result.head.state).toBe('interrupted')
    expect(getVerdicts(result)).toMatchObject({
      'proxy-kill': 'not-evaluated',
      'keepalived-kill': 'not-evaluated',
      'quorum-lost': 'not-evaluated',
    })
    expect(
      result.report.faults.find((fault) => fault.id === 'proxy-kill')?.reasons[0]?.says,
    ).toContain('interrupted')
  })

  it('ends if the measurement ends, and evaluates the finished part', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    environment.scripts['proxy-kill'] = { onInject: () => environment.killWatcher('SIGKILL') }

    const result = await drill(environment, ['proxy-kill', 'keepalived-kill'])

    expect(result.problem?.code).toBe('Q6502')
    expect(getVerdicts(result)).toMatchObject({
      'no-fault': 'pass',
      'keepalived-kill': 'not-evaluated',
    })
  })

  it('repeats in rounds and merges the results; controls run once', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(environment, ['apiserver-kill'], {
      select: { only: ['apiserver-kill'], repeat: 3 },
    })

    expect(environment.calls.filter((call) => call.startsWith('inject'))).toHaveLength(5)
    expect(result.report.faults.map((fault) => [fault.id, fault.repeats.length])).toEqual([
      ['no-fault', 0],
      ['apiserver-kill', 3],
      ['quorum-lost', 0],
    ])
  })

  it('drills each zone, or the selected one', async () => {
    const environment = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(environment, ['zone-power'], {
      select: { only: ['zone-power'], zone: 'b' },
    })
    const zone = result.report.faults.find((fault) => fault.id === 'zone-power')

    expect(zone?.victim.role).toBe('zone b')
    expect(zone?.victim.machines).toEqual(
      environment.cluster.machines
        .filter((machine) => machine.zone === 'b')
        .map((machine) => machine.name),
    )
    await expect(
      drill(environment, [], { select: { only: ['zone-power'], zone: 'x' } }),
    ).rejects.toMatchObject({ problem: { code: 'Q6304' } })
  })

  it('gives the same result when it is evaluated again from its directory', async () => {
    const now = Date.parse('2030-01-01T00:00:00Z')
    const environment = new FakeEnvironment({
      'apiserver-kill': { outageMs: 300 },
      'proxy-kill': { losesWrite: true },
      'quorum-lost': outage,
    })

    const first = await drill(environment, ['apiserver-kill', 'proxy-kill'], { now: () => now })
    const second = await evaluateRun(first.directory, { now })

    const withoutDurations = (value: unknown): unknown =>
      JSON.parse(
        JSON.stringify(value, (key, field) =>
          key === 'tookMs' && typeof field === 'number' ? 0 : field,
        ),
      )

    expect(withoutDurations(second.report)).toEqual(withoutDurations(first.report))
  })

  it('emits the result of each fault', async () => {
    const events = await collectEvents(
      new FakeEnvironment({ 'quorum-lost': outage, 'proxy-kill': { outageMs: 60 } }),
      ['proxy-kill'],
    )
    const faultEvents = events.filter((event) => 'fault' in event && event.fault === 'proxy-kill')

    expect(
      faultEvents.map((event) => (event.type === 'drill.fault.phase' ? event.phase : event.type)),
    ).toEqual([
      'drill.fault.started',
      'prepare',
      'baseline',
      'break',
      'hold',
      'undo',
      'settle',
      'redundancy',
      'drill.fault.done',
    ])
    expect(faultEvents.at(-1)).toMatchObject({
      verdict: 'pass',
      victims: ['lb-1'],
      predictedMs: 150,
      safety: 'valid',
      reasons: [],
    })
  })
})
