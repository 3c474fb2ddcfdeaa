import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { type DrillResult, runDrill } from '../../src/drill/drill.js'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { summarizeReport } from '../../src/drill/report/summary.js'
import type { EventBody } from '../../src/model/event.js'
import { ProblemError } from '../../src/model/problem.js'
import { FakeEnvironment, type Script } from './support/fake-environment.js'

// Real faults are active for seconds. These tests only cover order, recording and verdicts.
const quick = { holdMs: 350, settleMs: 120 }

const base = mkdtempSync(join(tmpdir(), 'drill-'))
afterAll(() => rmSync(base, { recursive: true, force: true }))
let runs = 0

const blind: Script = { outageMs: 0 }
const outage: Script = { outageMs: Number.POSITIVE_INFINITY }

const drill = (
  world: FakeEnvironment,
  only: string[],
  more: Partial<Parameters<typeof runDrill>[1]> = {},
): Promise<DrillResult> =>
  runDrill(world, {
    directory: join(base, String(++runs)),
    quorate: '0.0.0',
    select: { only },
    seed: 7,
    baselineMs: 250,
    emit: () => {},
    signal: new AbortController().signal,
    pace: quick,
    ...more,
  })

/** Runs a drill and returns its events. */
const told = async (world: FakeEnvironment, only: string[]): Promise<EventBody[]> => {
  const events: EventBody[] = []
  await drill(world, only, { emit: (event) => events.push(event) })
  return events
}

const verdicts = (result: DrillResult): Record<string, string> =>
  Object.fromEntries(result.report.faults.map((fault) => [fault.id, fault.verdict]))

const reasons = (result: DrillResult, id: string): string[] =>
  result.report.faults.find((fault) => fault.id === id)?.reasons.map((reason) => reason.kind) ?? []

describe.concurrent('a drill', () => {
  it('passes a short outage with proofs, no lost write and a revert, between both controls', async () => {
    const world = new FakeEnvironment({ 'apiserver-kill': { outageMs: 60 }, 'quorum-lost': outage })
    const result = await drill(world, ['apiserver-kill'])
    expect(verdicts(result)).toEqual({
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
    expect(world.done.filter((one) => one.startsWith('inject'))).toEqual([
      'inject no-fault',
      'inject apiserver-kill',
      'inject quorum-lost',
    ])
  })

  it('fails because of a long outage, a lost write, or missing redundancy; the last one ends the drill', async () => {
    const world = new FakeEnvironment({
      'apiserver-kill': { outageMs: 300 },
      'proxy-kill': { loses: true },
      'proxy-stop': { redundancyMs: Number.POSITIVE_INFINITY },
      'quorum-lost': outage,
    })

    const result = await drill(world, ['apiserver-kill', 'proxy-kill', 'proxy-stop'])
    expect(verdicts(result)).toEqual({
      'no-fault': 'pass',
      'apiserver-kill': 'fail',
      'proxy-kill': 'fail',
      'proxy-stop': 'fail',
      'quorum-lost': 'not-evaluated',
    })
    expect(reasons(result, 'apiserver-kill')).toEqual(['outage-over-budget'])
    expect(reasons(result, 'proxy-kill')).toEqual(['safety-violated'])
    expect(reasons(result, 'proxy-stop')).toEqual(['redundancy-not-back'])
    expect(result.problem?.code).toBe('Q6303')
    expect(result.complete).toBe(false)
    expect(result.notes.join()).toContain('not drilled to their end')
    // Reverted at the start, and again before the drill ends.
    expect(world.done.filter((one) => one === 'undo open faults')).toHaveLength(2)
  })

  it('never passes a fault without a proof of its effect or its end, or without an injection', async () => {
    const world = new FakeEnvironment({
      'apiserver-kill': { proven: false },
      'proxy-kill': { undoProven: false },
      'scheduler-kill': { injectFails: 'no such process' },
      'quorum-lost': outage,
    })

    const result = await drill(world, ['apiserver-kill', 'proxy-kill', 'scheduler-kill'])
    expect(verdicts(result)).toMatchObject({
      'apiserver-kill': 'not-evaluated',
      'proxy-kill': 'fail',
      'scheduler-kill': 'not-evaluated',
    })
    expect(reasons(result, 'apiserver-kill')).toContain('fault-not-effective')
    expect(reasons(result, 'proxy-kill')).toEqual(['fault-not-undone'])
    expect(
      result.report.faults.find((fault) => fault.id === 'scheduler-kill')?.reasons[0]?.says,
    ).toContain('no such process')
    // A partial injection is reverted, too.
    expect(world.done).toContain('undo scheduler-kill')
  })

  it('blames no outage on the cluster if this computer was suspended', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    world.scripts['proxy-kill'] = {
      outageMs: 300,
      onInject: () => {
        world.suspended += 40_000
      },
    }

    const result = await drill(world, ['proxy-kill'])
    expect(verdicts(result)).toEqual({
      'no-fault': 'pass',
      'proxy-kill': 'not-evaluated',
      'quorum-lost': 'pass',
    })
    expect(result.report.faults[1]?.reasons[0]?.says).toContain(
      'this computer was suspended for 40 s',
    )
  })

  it('fails if the control with a real outage does not detect it', async () => {
    const result = await drill(new FakeEnvironment({ 'quorum-lost': blind }), ['apiserver-kill'])
    expect(verdicts(result)).toMatchObject({ 'apiserver-kill': 'pass', 'quorum-lost': 'fail' })
    expect(reasons(result, 'quorum-lost')).toEqual(['control-missed'])
    expect(result.report.score.value).toBeLessThanOrEqual(79)
    expect(result.report.domains.filter((domain) => domain.verdict === 'proven')).toEqual([])
    expect(result.report.score).toMatchObject({ void: true, because: ['a control failed'] })
    expect(summarizeReport(result.report).sentence).toContain('the measurements are not reliable')
  })

  it('disproves nothing if requests also failed without a fault', async () => {
    const domainOf = (result: DrillResult): string | undefined =>
      result.report.domains.find((domain) => domain.domain === 'API server')?.verdict

    const quiet = await drill(
      new FakeEnvironment({ 'apiserver-kill': outage, 'quorum-lost': outage }),
      ['apiserver-kill'],
    )

    expect(domainOf(quiet)).toBe('disproved')

    const noisy = await drill(
      new FakeEnvironment({
        'no-fault': { outageMs: 80 },
        'apiserver-kill': outage,
        'quorum-lost': outage,
      }),
      ['apiserver-kill'],
    )

    expect(reasons(noisy, 'no-fault')).toEqual(['control-disturbed'])
    expect(domainOf(noisy)).toBe('not proven')
    expect(summarizeReport(noisy.report).sentence).toContain('also failed without a fault')
  })

  it('fails if a required check did not detect the fault', async () => {
    const check = 'virtual-ip/one-holder'
    const seen = await drill(
      new FakeEnvironment({ 'keepalived-freeze': { seenClaims: [check] }, 'quorum-lost': outage }),
      ['keepalived-freeze'],
    )

    expect(verdicts(seen)).toMatchObject({ 'keepalived-freeze': 'pass' })

    const unseen = await drill(new FakeEnvironment({ 'quorum-lost': outage }), [
      'keepalived-freeze',
    ])
    expect(reasons(unseen, 'keepalived-freeze')).toEqual(['claim-not-seen'])
  })

  it('rejects an unhealthy cluster unless forced', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    world.healthy = false
    await expect(drill(world, ['apiserver-kill'])).rejects.toMatchObject({
      problem: { code: 'Q6302' },
    })
    expect(world.done).toEqual(['undo open faults'])

    const forced = await drill(world, ['apiserver-kill'], { force: true })
    expect(forced.report.faults).toHaveLength(3)
  })

  it('reverts and reports faults of an earlier drill', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    world.leftovers = [
      { what: 'cp-1: rules of a cut network', ok: true },
      { what: 'w-1: no answer: connection refused', ok: false },
    ]

    const notes = (await told(world, ['proxy-kill'])).flatMap((one) =>
      one.type === 'note' ? [one.text] : [],
    )
    expect(notes).toEqual([
      'left by an earlier drill, reverted: cp-1: rules of a cut network',
      'faults may be left on w-1: no answer: connection refused',
      'measuring with 150 requests per second, so outages are accurate to 20 ms',
    ])
  })

  it('injects no fault if something else has failed since the last one', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(world, ['proxy-kill', 'keepalived-kill'], {
      emit: (event) => {
        if (event.type === 'drill.fault.done' && event.fault === 'proxy-kill') world.healthy = false
      },
    })

    expect(verdicts(result)).toMatchObject({
      'proxy-kill': 'pass',
      'keepalived-kill': 'not-evaluated',
      'quorum-lost': 'not-evaluated',
    })
    expect(result.problem?.code).toBe('Q6303')
    expect(world.done).not.toContain('inject keepalived-kill')
  })

  it('injects nothing if the cluster already fails under the requests of the drill', async () => {
    const world = new FakeEnvironment({
      'no-fault': { redundancyMs: Number.POSITIVE_INFINITY },
      'quorum-lost': outage,
    })
    const waits = vi.spyOn(world, 'waitForClaims')
    const result = await drill(world, ['proxy-kill'])

    expect(result.problem?.code).toBe('Q6307')
    expect(world.done).not.toContain('inject proxy-kill')
    // The first wait is before the requests begin.
    expect(
      waits.mock.calls.slice(1).reduce((sumMs, [deadlineMs]) => sumMs + deadlineMs, 0),
    ).toBeLessThanOrEqual(20_000)
  })

  it('does not wait for the watch of an unresponsive server after Ctrl-C', async () => {
    const stop = new AbortController()
    const world = new FakeEnvironment({})
    const measure = world.measure.bind(world)
    world.measure = async (sink) => ({
      ...(await measure(sink)),
      endSet: () => new Promise(() => setImmediate(() => stop.abort())),
    })

    const result = await drill(world, ['proxy-kill'], { signal: stop.signal })
    expect(result.head.state).toBe('interrupted')
    expect(verdicts(result)).toMatchObject({ 'no-fault': 'not-evaluated' })
  })

  it('ends, even if forced, when a fault cannot be reverted', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    world.healthy = false
    world.scripts['proxy-kill'] = {
      undoProven: false,
      onInject: () => world.leftovers.push({ what: 'lb-1: Proxy killed: still there', ok: false }),
    }

    const result = await drill(world, ['proxy-kill', 'keepalived-kill'], { force: true })
    expect(result.problem?.code).toBe('Q6303')
    expect(world.done).not.toContain('inject keepalived-kill')
  })

  it('rejects an unknown fault', async () => {
    const thrown = await drill(new FakeEnvironment({}), ['apiserver-kil']).catch(
      (error: AggregateError) => error,
    )
    expect((thrown as AggregateError).errors[0]).toBeInstanceOf(ProblemError)
    expect((thrown as AggregateError).errors[0].problem.code).toBe('Q6001')
  })

  it('reverts the open fault after Ctrl-C, then stops, and reports the run as incomplete', async () => {
    const stop = new AbortController()
    const world = new FakeEnvironment({
      'proxy-kill': { outageMs: Number.POSITIVE_INFINITY, onInject: () => stop.abort() },
      'quorum-lost': outage,
    })
    const result = await drill(world, ['apiserver-kill', 'proxy-kill', 'keepalived-kill'], {
      signal: stop.signal,
    })

    expect(world.done.slice(-2)).toEqual(['inject proxy-kill', 'undo proxy-kill'])
    expect(result.complete).toBe(false)
    expect(result.head.state).toBe('interrupted')
    expect(verdicts(result)).toMatchObject({
      'proxy-kill': 'not-evaluated',
      'keepalived-kill': 'not-evaluated',
      'quorum-lost': 'not-evaluated',
    })
    expect(
      result.report.faults.find((fault) => fault.id === 'proxy-kill')?.reasons[0]?.says,
    ).toContain('interrupted')
  })

  it('ends if the measurement ends, and evaluates the finished part', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    world.scripts['proxy-kill'] = { onInject: () => world.killWatcher('SIGKILL') }

    const result = await drill(world, ['proxy-kill', 'keepalived-kill'])
    expect(result.problem?.code).toBe('Q6502')
    expect(verdicts(result)).toMatchObject({
      'no-fault': 'pass',
      'keepalived-kill': 'not-evaluated',
    })
  })

  it('repeats in rounds and merges the results; controls run once', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(world, ['apiserver-kill'], {
      select: { only: ['apiserver-kill'], repeat: 3 },
    })

    expect(world.done.filter((one) => one.startsWith('inject'))).toHaveLength(5)
    expect(result.report.faults.map((fault) => [fault.id, fault.repeats.length])).toEqual([
      ['no-fault', 0],
      ['apiserver-kill', 3],
      ['quorum-lost', 0],
    ])
  })

  it('drills each zone, or the selected one', async () => {
    const world = new FakeEnvironment({ 'quorum-lost': outage })
    const result = await drill(world, ['zone-power'], {
      select: { only: ['zone-power'], zone: 'b' },
    })
    const zone = result.report.faults.find((fault) => fault.id === 'zone-power')

    expect(zone?.victim.role).toBe('zone b')
    expect(zone?.victim.machines).toEqual(
      world.cluster.machines
        .filter((machine) => machine.zone === 'b')
        .map((machine) => machine.name),
    )
    await expect(
      drill(world, [], { select: { only: ['zone-power'], zone: 'x' } }),
    ).rejects.toMatchObject({ problem: { code: 'Q6304' } })
  })

  it('gives the same result when it is evaluated again from its directory', async () => {
    const now = Date.parse('2030-01-01T00:00:00Z')
    const world = new FakeEnvironment({
      'apiserver-kill': { outageMs: 300 },
      'proxy-kill': { loses: true },
      'quorum-lost': outage,
    })

    const first = await drill(world, ['apiserver-kill', 'proxy-kill'], { now: () => now })
    const again = await evaluateRun(first.directory, { now })

    const plain = (value: unknown): unknown =>
      JSON.parse(
        JSON.stringify(value, (key, one) =>
          key === 'tookMs' && typeof one === 'number' ? 0 : one,
        ),
      )

    expect(plain(again.report)).toEqual(plain(first.report))
  })

  it('emits the result of each fault', async () => {
    const events = await told(
      new FakeEnvironment({ 'quorum-lost': outage, 'proxy-kill': { outageMs: 60 } }),
      ['proxy-kill'],
    )
    const own = events.filter((event) => 'fault' in event && event.fault === 'proxy-kill')

    expect(own.map((one) => (one.type === 'drill.fault.phase' ? one.phase : one.type))).toEqual([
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
    expect(own.at(-1)).toMatchObject({
      verdict: 'pass',
      victims: ['lb-1'],
      predictedMs: 150,
      safety: 'valid',
      reasons: [],
    })
  })
})
