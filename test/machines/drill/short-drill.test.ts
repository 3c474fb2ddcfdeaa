import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import type { DrillReport, FaultReport } from '../../../src/drill/report/drill-report.js'
import type { Event } from '../../../src/model/event.js'
import { expectFaultsVerified } from '../../support/drill/verified-faults.js'
import { clusters } from '../../support/lab/clusters.js'

const name = 't-drill'
const { cwd, write, run, ok, ssh, kubectl } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 1, balancers: 2, zones: 3 }),
)
const resolvePath = (directory: string): string => join(cwd, directory)

beforeAll(async () => {
  await ok(['up', file])
})

/** At least one fault of each kind. */
const faults = [
  'apiserver-kill',
  'proxy-kill',
  'keepalived-freeze',
  'vrrp-cut',
  'etcd-wiped',
  'holder-power',
]

describe('a short drill of a real cluster', () => {
  let report: DrillReport
  /** Each attempt needs a new directory. */
  let attempts = 0
  const getRecordsPath = (): string => resolvePath(`run-${attempts}`)

  const getFault = (id: string): FaultReport => {
    const match = report.faults.find((candidate) => candidate.id === id)
    if (!match) throw new Error(`${id} is not in the report`)
    return match
  }

  it('injects, measures, verifies and reverts one fault after another, with both controls', async () => {
    attempts++
    const result = await run(
      ['drill', file, '--only', faults.join(','), '--out', getRecordsPath(), '-o', 'json'],
      { limitMs: 600_000 },
    )

    expect([0, 4], result.err).toContain(result.exit)

    report = JSON.parse(result.out) as DrillReport
    expectFaultsVerified(report, faults)
  })

  it('detects a permanent outage', () => {
    expect(getFault('quorum-lost').verdict, JSON.stringify(getFault('quorum-lost').reasons)).toBe(
      'pass',
    )
  })

  it('selects machines by role', () => {
    const { victim, timeline } = getFault('holder-power')
    const victimLane = timeline.lanes.find((lane) => lane.name === `VIP on ${victim.machines[0]}`)
    expect(victimLane?.segments.length).toBeGreaterThan(0)

    const otherLanes = timeline.lanes.filter(
      (lane) => lane.group === 'virtual-ip' && !lane.name.endsWith(victim.machines[0] ?? ''),
    )
    expect(otherLanes.flatMap((lane) => lane.segments).length).toBeGreaterThan(0)
  })

  it('writes reports, and the records give the same verdicts again', async () => {
    for (const fileName of ['report.html', 'report.md', 'junit.xml', 'report.json']) {
      expect(existsSync(join(getRecordsPath(), fileName)), fileName).toBe(true)
    }

    const secondReport = JSON.parse(
      (await run(['judge', getRecordsPath(), '-o', 'json'])).out,
    ) as DrillReport
    expect(secondReport.faults.map((entry) => [entry.id, entry.verdict])).toEqual(
      report.faults.map((entry) => [entry.id, entry.verdict]),
    )
  })
})

describe('a drill of overload', () => {
  const controlPlanes = ['cp-1', 'cp-2', 'cp-3']
  let report: DrillReport
  beforeAll(async () => {
    const result = await run([
      'drill',
      file,
      '--only',
      'overload',
      '--out',
      resolvePath('overload'),
      '-o',
      'json',
    ])

    expect([0, 4], result.err).toContain(result.exit)

    report = JSON.parse(result.out) as DrillReport
  })

  it.each(['overload-processor', 'overload-disk', 'overload-lists'])(
    '%s slows the API down, rejects nothing, and is reverted',
    (id) => {
      const fault = report.faults.find((candidate) => candidate.id === id)
      expect(fault).toMatchObject({
        verdict: 'pass',
        reasons: [],
        victim: { machines: controlPlanes },
      })

      const { failed, latency } = fault.measured.find(({ probe }) => probe === 'writes')
      expect(
        failed > 0 || latency.during.p50 > 2 * latency.before.p50,
        JSON.stringify(latency),
      ).toBe(true)
    },
  )

  it.each(controlPlanes)('leaves no client and no credential on %s', async (machine) => {
    expect(
      await ssh(
        file,
        machine,
        'ls /var/lib/quorate/drill 2>/dev/null; pgrep -af config.request[s]; echo end',
      ),
    ).toBe('end\n')
  })
})

describe('a drill that is killed while a fault is active', () => {
  it('leaves a fault that heal reverts, and records that are reported as incomplete', async () => {
    const isFaultActive = (event: Event): boolean =>
      event.type === 'drill.fault.phase' &&
      event.fault === 'apiserver-freeze' &&
      event.phase === 'hold'

    const killed = await run(
      ['drill', file, '--only', 'apiserver-freeze', '--out', resolvePath('killed'), '-o', 'events'],
      {
        onEvent: (event, running) => {
          if (isFaultActive(event)) process.kill(running.pid, 'SIGKILL')
        },
      },
    )

    expect(killed.exit, killed.err).toBe(137)

    const evaluation = await run(['judge', resolvePath('killed')])
    expect(evaluation.exit).toBe(4)
    expect(evaluation.out).toContain('incomplete')

    const healed = await run(['heal', file, '-o', 'json'])
    expect(healed.exit, healed.err).toBe(0)

    const { healed: revertedFaults } = JSON.parse(healed.out) as { healed: { what: string }[] }
    expect(
      revertedFaults.some((entry) => entry.what.includes('API server behind the endpoint frozen')),
    ).toBe(true)

    const namespaces = await kubectl(
      file,
      'get',
      'namespaces',
      '--field-selector',
      'status.phase=Active',
    )

    expect(namespaces.out).not.toContain('quorate-drill-')
    expect((await run(['heal', file])).out).toContain('nothing to undo')

    const text = readFileSync(join(resolvePath('killed'), 'run.json'), 'utf8')
    expect((JSON.parse(text) as { state: string }).state).toBe('open')
  })

  it('and the cluster recovers', async () => {
    // The frozen processes first need to catch up.
    for (let i = 0; i < 20; i++) if ((await run(['check', file])).exit === 0) return
    expect((await run(['check', file])).out).toBe('')
  })
})
