import { beforeAll, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import type { DrillReport, FaultReport } from '../../src/drill/report/drill-report.js'
import { clusters } from '../e2e/clusters.js'
import { expectProven } from '../e2e/proven.js'

const name = 't-partitions'
const { write, run, ok, ssh } = clusters(name)

const file = write(
  name,
  renderInitialClusterFile(
    { name, controlPlanes: 3, workers: 0, balancers: 0, zones: 3 },
    'haproxy-pacemaker',
  ),
)

const partitions = [
  'holder-isolated',
  'holder-deaf',
  'corosync-holder-cut',
  'corosync-pair-cut',
  'corosync-all-cut',
  'pacemaker-kill',
]

/** In this fault, the test itself gives the address to two machines. */
const spoiled = 'holder-mute'

let report: DrillReport

const fault = (id: string): FaultReport => {
  const found = report.faults.find((fault) => fault.id === id)
  if (!found) throw new Error(`${id} is not in the report`)
  return found
}

beforeAll(async () => {
  await ok(['up', file])
})

it('drills the partitions of three balancers, and the cluster recovers from each', async () => {
  const faults = [...partitions, spoiled, 'holder-freeze']
  const briefly =
    'ip address add 10.99.0.10/32 dev lo && sleep 1 && ip address del 10.99.0.10/32 dev lo'
  let others: string[] = []
  let spoiling: Promise<unknown> | undefined
  const out = `${file}.${Date.now()}.drill`

  const ended = await run(
    ['drill', file, '--only', faults.join(','), '--out', out, '-o', 'events'],
    {
      limitMs: 900_000,
      onEvent: (event) => {
        if (event.type === 'drill.fault.started') {
          others = ['cp-1', 'cp-2', 'cp-3'].filter((one) => !event.victims.includes(one))
        }
        if (
          event.type === 'drill.fault.phase' &&
          event.fault === spoiled &&
          event.phase === 'break'
        ) {
          spoiling = Promise.all(others.map((machine) => ssh(file, machine, briefly)))
        }
      },
    },
  )

  await spoiling
  expect(ended.exit, ended.err).toBe(4)

  report = JSON.parse((await run(['judge', out, '-o', 'json'])).out) as DrillReport
  expectProven(report, faults)
})

it.each(partitions)('shows that the address never has two holders in %s', (id) => {
  expect(fault(id).virtualIp).toMatchObject({ splitMs: 0, possibleSplitMs: 0 })
  expect(fault(id).reasons.map(({ kind }) => kind)).not.toContain('service-never-returned')
})

it('has no holder without a majority', () => {
  expect(fault('corosync-all-cut').virtualIp?.gapMs).toBeGreaterThan(0)
  expect(
    fault('corosync-all-cut').measured.find(({ probe }) => probe === 'new connection')?.failed,
  ).toBeGreaterThan(0)
})

it('fails a partition in which two machines have the address', () => {
  expect(fault(spoiled).verdict).toBe('fail')
  expect(fault(spoiled).reasons.map(({ kind }) => kind)).toContain('virtual-ip-split')
})

it('measures how long a frozen holder keeps the address after its thaw', () => {
  expect(fault('holder-freeze').virtualIp?.afterThawMs).toBeGreaterThan(0)
})
