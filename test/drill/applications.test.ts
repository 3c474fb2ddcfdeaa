import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { renderDrillSummary } from '../../src/cli/draw/drill-summary.js'
import { runDrill } from '../../src/drill/drill.js'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { findOutageCauses } from '../../src/drill/report/application-causes.js'
import { findMissingHit } from '../../src/drill/report/application-hits.js'
import { evaluateApplication } from '../../src/drill/report/application-verdict.js'
import { renderHtmlReport } from '../../src/drill/report/html.js'
import { renderJunitReport } from '../../src/drill/report/junit.js'
import { renderMarkdownReport } from '../../src/drill/report/markdown.js'
import { summarizeReport } from '../../src/drill/report/summary.js'
import { getDrillExitStatus } from '../../src/drill/report/verdict.js'
import { cluster, FakeEnvironment } from './support/fake-environment.js'

const baseDir = mkdtempSync(join(tmpdir(), 'drill-'))
afterAll(() => rmSync(baseDir, { recursive: true, force: true }))
let runs = 0

const url = 'http://web.shop.svc/?a=<b>'

const replica = (machine, overrides = {}) => ({
  pod: `web-${machine}`,
  machine,
  ready: true,
  state: 'Running',
  hasReadinessProbe: true,
  ...overrides,
})

const spreadReplicas = [replica('w-1', { zone: 'a' }), replica('w-2', { zone: 'b' })]

const style = {
  palette: new Proxy({}, { get: () => (text) => text }),
  glyphs: { good: '+', bad: 'x', warn: '!', unknown: '?' },
}

const createEnvironment = (scripts, replicas = spreadReplicas) => {
  const environment = new FakeEnvironment({ 'quorum-lost': { outageMs: Infinity }, ...scripts })
  environment.application = replicas && { url, service: 'shop/web', replicas }
  return environment
}

const drill = (environment, select) =>
  runDrill(environment, {
    directory: join(baseDir, String(++runs)),
    quorate: '0.0.0',
    select,
    seed: 7,
    baselineMs: 250,
    emit: () => {},
    signal: new AbortController().signal,
    pace: { holdMs: 350, settleMs: 120 },
  })

const findFault = ({ report }, id) => report.faults.find((fault) => fault.id === id)

describe.concurrent('a drill with a probe', () => {
  it('says what passed, then what was not tried and the command for it', async () => {
    const result = await drill(createEnvironment({}), { only: ['apiserver-kill'] })
    const [passed, basis, untried, command] = renderDrillSummary(result, style)

    expect(passed).toBe('+ Passed: demo survived the fault that was tried without losing a write.')
    expect(basis).toContain(`${url} was not evaluated.`)
    expect(untried).toMatch(/^ {2}Not tried: the loss of lb-1, .*; \d+ other faults\.$/)
    expect(command).toBe('  To try more, run: quorate drill demo')
    expect(getDrillExitStatus(result.report)).toBe(0)
    expect(findFault(result, 'apiserver-kill').timeline.lanes[0]).toMatchObject({
      group: 'application',
      name: 'web.shop.svc/?a=<b>',
    })
    expect(findFault(result, 'apiserver-kill').measured.map(({ probe }) => probe)).not.toContain(
      url,
    )
  })

  it('does not evaluate an application that no fault hit, and says in every format how to test it', async () => {
    const result = await drill(createEnvironment({}), { only: ['holder-power', 'kubelet-stop'] })
    const { report } = result

    expect(report.applications).toMatchObject([
      { verdict: 'not-evaluated', notHit: { command: 'quorate drill demo --only worker-power' } },
    ])
    expect(getDrillExitStatus(report)).toBe(0)
    expect(renderJunitReport(report)).toMatch(/<testsuite name="application" [^>]*skipped="1"/)

    for (const text of [
      renderDrillSummary(result, style).join('\n'),
      renderHtmlReport(report),
      renderMarkdownReport(report),
      renderJunitReport(report),
    ]) {
      expect(text).toContain(
        'was not evaluated: no fault took away a node with one of its replicas',
      )
      expect(text).toContain('quorate drill demo --only worker-power')
      expect(text).not.toContain('answered every request')
    }
  })

  it('does not count the loss of a node whose effect was not confirmed', async () => {
    const environment = createEnvironment({ 'worker-power': { proven: false } })
    const { report } = await drill(environment, { only: ['worker-power'] })

    expect(report.applications).toMatchObject([{ says: 'was not evaluated in worker-power' }])
    expect(getDrillExitStatus(report)).toBe(4)
  })

  it.each([
    ['not-evaluated', { zone: 'a' }],
    ['pass', {}],
  ])('gives an address without known pods %s after zone-power with %j', async (verdict, zone) => {
    const environment = Object.assign(createEnvironment({}), { application: { url } })
    const { report } = await drill(environment, { only: ['zone-power'], ...zone })

    expect(report.applications).toMatchObject([{ verdict }])
    expect(getDrillExitStatus(report)).toBe(0)
  })

  it('keeps a fault active until the Service has excluded the lost replica', async () => {
    const result = await drill(
      createEnvironment({ 'worker-power': { application: { outageMs: 1500, every: 2 } } }),
      { only: ['worker-power'] },
    )
    const { times, applications } = findFault(result, 'worker-power')

    expect(times.healedMs - times.effectiveMs).toBeGreaterThan(1500)
    expect(applications).toMatchObject([
      { verdict: 'pass', limitMs: 23_500, causes: [{ kind: 'replica-lost' }] },
    ])
    expect(summarizeReport(result.report).basis).toMatch(
      /at worst, [45]\d % of its requests failed for 1\.\d+ s \(worker-power\)\.$/,
    )
  })

  it('fails an application that is down until the revert, names the cause in every format, and keeps the verdict of the cluster', async () => {
    const environment = createEnvironment(
      { 'zone-power': { application: { outageMs: Infinity } } },
      [replica('w-1', { localVolume: 'db' })],
    )
    const result = await drill(environment, { only: ['zone-power'], zone: 'a' })
    const { report } = result

    expect(report.faults.map(({ verdict }) => verdict)).toEqual(['pass', 'pass', 'pass'])
    expect(report.applications).toMatchObject([{ says: 'failed in zone-power' }])
    expect(findFault(result, 'zone-power').applications[0].limitMs).toBe(38_200)
    expect([getDrillExitStatus(report), summarizeReport(report).label]).toEqual([
      4,
      'Application failed',
    ])

    for (const text of [
      renderDrillSummary(result, style).join('\n'),
      renderHtmlReport(report),
      renderMarkdownReport(report),
      renderJunitReport(report),
    ]) {
      expect(text).toContain('it has one replica, on w-1')
      expect(text).toContain('local volume db')
    }

    for (const text of [
      renderHtmlReport(report),
      renderMarkdownReport(report),
      renderJunitReport(report),
    ]) {
      expect(text).not.toContain('a=<b>')
    }
    expect((await evaluateRun(result.directory, { now: Date.now() })).report.applications).toEqual(
      report.applications,
    )
  })

  it('fails an application that needs the API, without voiding the score', async () => {
    const result = await drill(
      createEnvironment({
        'quorum-lost': { outageMs: Infinity, application: { outageMs: Infinity } },
      }),
      {
        only: ['proxy-kill'],
      },
    )

    expect(findFault(result, 'quorum-lost')).toMatchObject({
      verdict: 'pass',
      applications: [{ verdict: 'fail', causes: [{ kind: 'unknown' }] }],
    })
    expect(result.report.score.void).toBeUndefined()
  })

  it('does not evaluate an application that also fails without a fault', async () => {
    const { report } = await drill(
      createEnvironment({ 'no-fault': { application: { outageMs: 100 } } }),
      {
        only: ['proxy-kill'],
      },
    )

    expect(report.applications).toMatchObject([
      { verdict: 'not-evaluated', says: expect.stringContaining('without any fault') },
    ])
    expect(getDrillExitStatus(report)).toBe(4)
  })

  it('injects nothing while the application is not ready, neither at the start nor later', async () => {
    const notReadyAtStart = Object.assign(createEnvironment({}), { notReady: 'refused' })
    await expect(drill(notReadyAtStart, { only: ['proxy-kill'] })).rejects.toMatchObject({
      problem: { code: 'Q6505' },
    })
    expect(notReadyAtStart.calls.filter((step) => step.startsWith('inject'))).toEqual([])

    const notReadyLater = createEnvironment({
      'apiserver-kill': { onInject: () => Object.assign(notReadyLater, { notReady: 'refused' }) },
    })
    expect(
      (await drill(notReadyLater, { only: ['apiserver-kill', 'proxy-kill'] })).problem?.code,
    ).toBe('Q6505')
    expect(notReadyLater.calls.filter((step) => step.startsWith('inject'))).toEqual([
      'inject no-fault',
      'inject apiserver-kill',
    ])
  })
})

it('shows no score after a failed control, and gives the reason once', async () => {
  const result = await drill(createEnvironment({ 'no-fault': { redundancyMs: Infinity } }, null), {
    profile: 'quick',
  })
  const { report } = result

  expect(report.score).toMatchObject({ void: true, value: expect.any(Number) })

  for (const text of [
    renderDrillSummary(result, style).join('\n'),
    renderHtmlReport(report),
    renderMarkdownReport(report),
  ]) {
    expect(text).not.toContain('of 100')
    expect(text.split('while the drill sends its requests')).toHaveLength(2)
  }
})

it.each([
  [['one-replica'], { replicas: [replica('w-1'), replica('w-2', { ready: false })] }],
  [['one-machine'], { replicas: [replica('w-1'), replica('w-1')] }],
  [['one-zone'], { replicas: [replica('w-1', { zone: 'a' }), replica('w-3', { zone: 'a' })] }],
  [
    ['replica-lost', 'no-readiness-probe'],
    { replicas: [replica('w-1'), replica('w-2', { hasReadinessProbe: false })] },
  ],
  [['replica-lost'], { replicas: [replica('w-1'), replica('w-2', { localVolume: 'elsewhere' })] }],
  [['address-of-machine'], { machine: 'w-1', replicas: spreadReplicas }],
  [['unknown'], { replicas: [replica('w-2')] }],
  [['unknown'], {}],
])('names the causes %j after the loss of w-1 and w-3', (kinds, facts) => {
  expect(findOutageCauses({ url, ...facts }, ['w-1', 'w-3']).map(({ kind }) => kind)).toEqual(kinds)
})

it.each([
  ['worker-power', ['w-1'], { lacksFastFailover: true }, true],
  ['worker-power', ['w-1'], {}, false],
  ['worker-freeze', ['w-1'], { lacksFastFailover: true }, false],
  ['zone-power', ['w-1', 'w-2'], { lacksFastFailover: true }, false],
  ['holder-power', ['lb-1'], { lacksFastFailover: true }, false],
])('after %s of %j with %j, proposes fast failover: %s', (id, machines, facts, isProposed) => {
  const { causes } = evaluateApplication(
    { url, replicas: [replica('w-1'), replica('w-2')], ...facts },
    { id, victim: { machines }, domains: [], times: {}, effectProof: { proven: true } },
    [{ failed: 40, total: 100, voided: 0, spanMs: 17_000, returnedMs: 20_000, uncertaintyMs: 0 }],
    23_500,
  )

  expect(causes.some(({ kind }) => kind === 'no-fast-failover')).toBe(isProposed)
})

it.each([
  ['w-1', 'quorate drill prod', '--only worker-power --power-off COMMAND --power-on COMMAND'],
  ['cp-1', 'quorate drill prod --power-off COMMAND --power-on COMMAND', '--quick'],
])('on hosts, advises for a replica on %s: %s %s', (machine, command, flags) => {
  const setup = { machines: cluster.machines, isLab: false, command }

  expect(findMissingHit({ url, replicas: [replica(machine)] }, [], setup).command).toBe(
    `${command} ${flags}`,
  )
})

describe('an application whose only replica is lost', () => {
  const recovery = {
    failed: 40,
    total: 100,
    voided: 0,
    spanMs: 9000,
    returnedMs: 10_000,
    uncertaintyMs: 0,
  }

  it.each([
    ['worker-power', [recovery], 'pass', 'limit 23.5 s'],
    ['worker-reboot', [recovery], 'fail', 'until w-1 returned'],
    ['worker-power', [], 'fail', 'no other node sent requests'],
  ])('in %s with %j: %s', (id, measured, verdict, says) => {
    const fault = {
      id,
      category: 'machine',
      victim: { machines: ['w-1'] },
      times: { healedMs: 20_000 },
      effectProof: { proven: true },
    }

    expect(
      evaluateApplication({ url, replicas: [replica('w-1')] }, fault, measured, 23_500),
    ).toMatchObject({ verdict, hit: true, says: expect.stringContaining(says) })
  })
})
