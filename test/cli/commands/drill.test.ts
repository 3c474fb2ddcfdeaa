import { describe, expect, it } from 'vitest'
import { renderDrillWarning } from '../../../src/cli/draw/drill-warning.js'
import type { Operations } from '../../../src/cli/operations.js'
import { defaultCluster } from '../../../src/config/init.js'
import { type DrillSelection, planDrill } from '../../../src/drill/plan-drill.js'
import { predictFault } from '../../../src/drill/predict.js'
import type { DrillHead } from '../../../src/drill/record.js'
import { problem, problemError } from '../../../src/model/problem.js'
import { sampleReport } from '../../drill/report/support/sample.js'
import { cli } from '../support/terminal.js'

type DrillResult = Awaited<ReturnType<Operations['drill']>>

const files = { html: '/runs/1/report.html', markdown: '', junit: '', json: '' }

const head = {
  state: 'done',
  leftOut: [{ id: 'workers-cut', title: 'x', because: 'no workers' }],
} as unknown as DrillHead

const failingReport = sampleReport()
const passingReport = {
  ...failingReport,
  faults: failingReport.faults.filter((fault) => fault.verdict === 'pass'),
}

const buildResult = (overrides: Partial<DrillResult> = {}): DrillResult => ({
  report: passingReport,
  head,
  complete: true,
  notes: [],
  directory: '/runs/1',
  files,
  ...overrides,
})

const drillCalls: unknown[] = []

const buildPlan = (lab: boolean, select: DrillSelection) => {
  const cluster = defaultCluster()
  return {
    cluster,
    lab,
    plan: planDrill(cluster, lab, select, (spec) => predictFault(spec, cluster)),
  }
}

const onHosts: Partial<Operations> = { planFaults: async (_, select) => buildPlan(false, select) }

const fakeDrill = (result: DrillResult): Partial<Operations> => ({
  planFaults: async (_, select) => buildPlan(true, select),
  drill: async (file, { select, out, seed, confirm, force, emit }) => {
    drillCalls.push({ file, select, out, seed, confirm, force })
    emit({ type: 'run.started', verb: 'drill', cluster: 'demo', place: 'lab', machines: ['cp-1'] })
    emit({
      type: 'drill.fault.started',
      n: 1,
      of: 2,
      fault: 'proxy-kill',
      title: 'Proxy killed',
      role: 'virtual IP holder',
      victims: ['lb-1'],
      predictedMs: 500,
    })

    emit({ type: 'drill.fault.phase', n: 1, fault: 'proxy-kill', phase: 'hold' })
    const faultResult = {
      fault: 'proxy-kill',
      title: 'Proxy killed',
      victims: ['lb-1'],
      probe: 'new connection',
      longestMs: 40,
      predictedMs: 500,
      redundancyMs: 3100,
      ms: 9000,
    }

    emit({
      type: 'drill.fault.done',
      n: 1,
      of: 2,
      ...faultResult,
      verdict: 'pass',
      spanMs: 80,
      safety: 'valid',
      reasons: [],
    })

    emit({
      type: 'drill.fault.done',
      n: 2,
      of: 2,
      ...faultResult,
      verdict: 'fail',
      spanMs: 4000,
      safety: 'violated',
      reasons: ['a write was lost'],
    })

    return result
  },
})

describe('quorate drill', () => {
  it('exits with 0 if every fault passes, and prints the path of the report', async () => {
    const { status, out, err } = await cli(['drill'], { operations: fakeDrill(buildResult()) })

    expect(status).toBe(0)

    for (const part of [
      'score',
      'proven',
      'report      /runs/1/report.html',
      'WORST OUTAGE OF',
      'no workers: workers-cut',
    ]) {
      expect(out).toContain(part)
    }

    expect(err).toContain('1/2  Proxy killed: lb-1 (predicted 500 ms)')
    expect(err).toContain(
      '80 ms (longest run 40 ms, predicted 500 ms)  redundant after 3.1 s  pass',
    )
    expect(err).toContain('FAIL')
    expect(err).toContain('acknowledged writes were lost or corrupted')
    expect(err).toContain('a write was lost')
  })

  it('exits with 4 if a limit or an invariant is violated, and prints the reason', async () => {
    const { status, out } = await cli(['drill'], {
      operations: fakeDrill(buildResult({ report: failingReport })),
    })

    expect(status).toBe(4)
    const failed = failingReport.faults.find((fault) => fault.verdict === 'fail')
    expect(out).toContain(failed?.reasons[0]?.says ?? 'nothing failed in the sample')
  })

  it('exits with 4 if it is incomplete, and prints the problem', async () => {
    const redundancyLost = problem('drill-redundancy-lost', {
      fault: 'Proxy killed',
      cluster: 'demo',
      open: 2,
      first: 'all vote (2 of 3)',
    })

    const { status, out, err } = await cli(['drill'], {
      operations: fakeDrill(
        buildResult({ complete: false, notes: ['3 were not drilled'], problem: redundancyLost }),
      ),
    })

    expect(status).toBe(4)
    expect(out).toContain('3 were not drilled')
    expect(err).toContain('Q6303')
  })

  it('passes its arguments on', async () => {
    drillCalls.length = 0
    const args = [
      'drill',
      'x.yaml',
      '--only',
      'process, holder-power',
      '--repeat',
      '5',
      '--seed',
      '7',
      '--zone',
      'a',
      '--out',
      '/o',
      '--yes',
      'prod',
    ]

    await cli([...args, '--force-unhealthy', '--lose-quorum'], {
      operations: { ...fakeDrill(buildResult()), ...onHosts },
    })

    const select = {
      profile: 'full',
      only: ['process', 'holder-power'],
      repeat: 5,
      zone: 'a',
      loseQuorum: true,
    }

    expect(drillCalls).toEqual([
      { file: 'x.yaml', select, out: '/o', seed: 7, confirm: 'prod', force: true },
    ])
  })

  it('prints only the report on stdout with -o json', async () => {
    const { out } = await cli(['drill', '-o', 'json'], { operations: fakeDrill(buildResult()) })
    expect(JSON.parse(out).score).toEqual(passingReport.score)
  })

  it('prints events as JSON lines', async () => {
    const { out } = await cli(['drill', '-o', 'events'], { operations: fakeDrill(buildResult()) })
    const types = out
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as { type: string }).type)

    expect(types).toEqual([
      'run.started',
      'drill.fault.started',
      'drill.fault.phase',
      'drill.fault.done',
      'drill.fault.done',
    ])
  })

  it('exits with 2 if the name of the cluster was not typed', async () => {
    const refuse = async () => {
      throw problemError('drill-not-confirmed', { cluster: 'prod', given: 'nothing' })
    }

    const { status, err } = await cli(['drill', 'prod.yaml'], {
      operations: { ...onHosts, drill: refuse },
    })

    expect(status).toBe(2)
    expect(err).toContain('--yes prod')
  })

  it('warns of the faults that cause an outage until they are reverted', () => {
    const cluster = defaultCluster()
    const plan = planDrill(
      cluster,
      false,
      { only: ['etcd-leader-kill', 'proxy-kill'], loseQuorum: true },
      (spec) => predictFault(spec, cluster),
    )

    const [hosts, outage] = renderDrillWarning(cluster, plan)
    expect(hosts).toContain('lb-1 10.99.0.11')
    expect(outage).toBe(
      'Expect an outage for users until these faults are reverted: quorum-lost (8 s)',
    )
  })

  it('shows on hosts what it will do, create and leave out, also in a script', async () => {
    const { err } = await cli(['drill', 'prod.yaml', '--quick', '--yes', 'prod'], {
      operations: { ...fakeDrill(buildResult()), ...onHosts },
    })

    expect(err).toMatch(/etcd-leader-kill +etcd leader +41.8 s +up to /)
    expect(err).toMatch(/probe-path-cut +nothing +5.00 s +none/)
    expect(err).toMatch(/--lose-quorum: quorum-lost/)

    for (const part of [
      'quorate-drill-*',
      '/var/lib/quorate/drill',
      'quorate-undo.service',
      'quorate_fault_*',
    ]) {
      expect(err).toContain(part)
    }

    expect(err).not.toContain('Expect an outage')
  })

  it('--list prints every fault with its prediction and injects nothing', async () => {
    const cluster = defaultCluster()
    const plan = planDrill(cluster, false, { only: ['etcd-leader-kill', 'holder-power'] }, (spec) =>
      predictFault(spec, cluster),
    )
    const { status, out } = await cli(['drill', '--list'], {
      operations: { planFaults: async () => ({ cluster, lab: false, plan }) },
    })

    expect(status).toBe(0)
    expect(out).toMatch(/etcd-leader-kill +process +etcd leader +\S+ (s|ms) +etcd leader killed/)
    expect(out).toMatch(/left out: it needs --power-off and --power-on.*: holder-power/)
    expect(out).toContain('control, must-fail')
  })
})

describe('quorate judge', () => {
  const fakeEvaluate = (complete: boolean, report = passingReport): Partial<Operations> => ({
    evaluate: async (directory) => ({
      report,
      head,
      complete,
      notes: complete ? [] : ['the run is incomplete'],
      directory,
    }),
  })

  it('exits with 0, or with 4 if something failed or is missing', async () => {
    expect((await cli(['judge', '/r'], { operations: fakeEvaluate(true) })).status).toBe(0)
    expect(
      (await cli(['judge', '/r'], { operations: fakeEvaluate(true, failingReport) })).status,
    ).toBe(4)

    const incomplete = await cli(['judge', '/r'], { operations: fakeEvaluate(false) })
    expect(incomplete.status).toBe(4)
    expect(incomplete.out).toContain('the run is incomplete')
  })

  it('prints JUnit and Markdown', async () => {
    expect(
      (await cli(['judge', '/r', '-o', 'junit'], { operations: fakeEvaluate(true) })).out,
    ).toContain('<testsuite')
    expect(
      (await cli(['judge', '/r', '-o', 'markdown'], { operations: fakeEvaluate(true) })).out,
    ).toMatch(/^# /)
  })

  it('requires a directory', async () => {
    expect((await cli(['judge'])).status).toBe(2)
  })
})

describe('quorate heal', () => {
  const cluster = defaultCluster()
  it('reports that there was no fault', async () => {
    const { status, out } = await cli(['heal'], {
      operations: { heal: async () => ({ cluster, healed: [] }) },
    })

    expect(status).toBe(0)
    expect(out).toContain('nothing to undo on 7 machines')
  })

  it('lists the reverted faults, and exits with 1 if one is still open', async () => {
    const healed = [
      { machine: 'cp-1', id: 'd1-2', what: 'etcd leader frozen: undone', ok: true },
      { machine: 'lb-1', id: '?', what: 'could not be asked', ok: false },
    ]
    const { status, out } = await cli(['heal'], {
      operations: { heal: async () => ({ cluster, healed }) },
    })

    expect(status).toBe(1)
    expect(out).toMatch(/cp-1 +undone +etcd leader frozen: undone/)
    expect(out).toMatch(/lb-1 +FAILED/)
  })
})
