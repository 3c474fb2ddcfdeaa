import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import type { DrillReport, FaultReport } from '../../src/drill/report/drill-report.js'
import type { Event } from '../../src/model/event.js'
import { clusters } from './clusters.js'
import { expectProven } from './proven.js'

const name = 't-drill'
const { cwd, write, run, ok, ssh, kubectl } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 1, balancers: 2, zones: 3 }),
)
const at = (directory: string): string => join(cwd, directory)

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
  const records = (): string => at(`run-${attempts}`)

  const fault = (id: string): FaultReport => {
    const found = report.faults.find((candidate) => candidate.id === id)
    if (!found) throw new Error(`${id} is not in the report`)
    return found
  }

  it('injects, measures, proves and reverts one fault after another, with both controls', async () => {
    attempts++
    const ended = await run(
      ['drill', file, '--only', faults.join(','), '--out', records(), '-o', 'json'],
      { limitMs: 600_000 },
    )

    expect([0, 4], ended.err).toContain(ended.exit)

    report = JSON.parse(ended.out) as DrillReport
    expectProven(report, faults)
  })

  it('detects a permanent outage', () => {
    expect(fault('quorum-lost').verdict, JSON.stringify(fault('quorum-lost').reasons)).toBe('pass')
  })

  it('selects machines by role', () => {
    const { victim, timeline } = fault('holder-power')
    const held = timeline.lanes.find((lane) => lane.name === `VIP on ${victim.machines[0]}`)
    expect(held?.segments.length).toBeGreaterThan(0)

    const other = timeline.lanes.filter(
      (lane) => lane.group === 'virtual-ip' && !lane.name.endsWith(victim.machines[0] ?? ''),
    )
    expect(other.flatMap((one) => one.segments).length).toBeGreaterThan(0)
  })

  it('writes reports, and the records give the same verdicts again', async () => {
    for (const one of ['report.html', 'report.md', 'junit.xml', 'report.json']) {
      expect(existsSync(join(records(), one)), one).toBe(true)
    }

    const again = JSON.parse((await run(['judge', records(), '-o', 'json'])).out) as DrillReport
    expect(again.faults.map((one) => [one.id, one.verdict])).toEqual(
      report.faults.map((one) => [one.id, one.verdict]),
    )
  })
})

describe('a drill of overload', () => {
  const planes = ['cp-1', 'cp-2', 'cp-3']
  let report: DrillReport
  beforeAll(async () => {
    const ended = await run([
      'drill',
      file,
      '--only',
      'overload',
      '--out',
      at('overload'),
      '-o',
      'json',
    ])

    expect([0, 4], ended.err).toContain(ended.exit)

    report = JSON.parse(ended.out) as DrillReport
  })

  it.each(['overload-processor', 'overload-disk', 'overload-lists'])(
    '%s slows the API down, rejects nothing, and is reverted',
    (id) => {
      const fault = report.faults.find((candidate) => candidate.id === id)
      expect(fault).toMatchObject({ verdict: 'pass', reasons: [], victim: { machines: planes } })

      const { failed, latency } = fault.measured.find(({ probe }) => probe === 'writes')
      expect(
        failed > 0 || latency.during.p50 > 2 * latency.before.p50,
        JSON.stringify(latency),
      ).toBe(true)
    },
  )

  it.each(planes)('leaves no client and no credential on %s', async (machine) => {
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
    const inForce = (event: Event): boolean =>
      event.type === 'drill.fault.phase' &&
      event.fault === 'apiserver-freeze' &&
      event.phase === 'hold'

    const killed = await run(
      ['drill', file, '--only', 'apiserver-freeze', '--out', at('killed'), '-o', 'events'],
      {
        onEvent: (event, running) => {
          if (inForce(event)) process.kill(running.pid, 'SIGKILL')
        },
      },
    )

    expect(killed.exit, killed.err).toBe(137)

    const evaluated = await run(['judge', at('killed')])
    expect(evaluated.exit).toBe(4)
    expect(evaluated.out).toContain('incomplete')

    const healed = await run(['heal', file, '-o', 'json'])
    expect(healed.exit, healed.err).toBe(0)

    const { healed: found } = JSON.parse(healed.out) as { healed: { what: string }[] }
    expect(found.some((one) => one.what.includes('API server behind the endpoint frozen'))).toBe(
      true,
    )

    const namespaces = await kubectl(
      file,
      'get',
      'namespaces',
      '--field-selector',
      'status.phase=Active',
    )

    expect(namespaces.out).not.toContain('quorate-drill-')
    expect((await run(['heal', file])).out).toContain('nothing to undo')

    const text = readFileSync(join(at('killed'), 'run.json'), 'utf8')
    expect((JSON.parse(text) as { state: string }).state).toBe('open')
  })

  it('and the cluster recovers', async () => {
    // The frozen programs first need to catch up.
    for (let i = 0; i < 20; i++) if ((await run(['check', file])).exit === 0) return
    expect((await run(['check', file])).out).toBe('')
  })
})
