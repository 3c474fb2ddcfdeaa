import { beforeAll, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import type { DrillReport, FaultReport } from '../../../src/drill/report/drill-report.js'
import { expectFaultsVerified } from '../../support/drill/verified-faults.js'
import { clusters } from '../../support/lab/clusters.js'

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
const sabotagedFault = 'holder-mute'

let report: DrillReport

const getFault = (id: string): FaultReport => {
  const faultReport = report.faults.find((fault) => fault.id === id)
  if (!faultReport) throw new Error(`${id} is not in the report`)
  return faultReport
}

beforeAll(async () => {
  await ok(['up', file])
})

it('drills the partitions of three balancers, and the cluster recovers from each', async () => {
  const faults = [...partitions, sabotagedFault, 'holder-freeze']
  const holdAddressBriefly =
    'ip address add 10.99.0.10/32 dev lo && sleep 1 && ip address del 10.99.0.10/32 dev lo'
  let bystanders: string[] = []
  let sabotage: Promise<unknown> | undefined
  const out = `${file}.${Date.now()}.drill`

  const result = await run(
    ['drill', file, '--only', faults.join(','), '--out', out, '-o', 'events'],
    {
      limitMs: 900_000,
      onEvent: (event) => {
        if (event.type === 'drill.fault.started') {
          bystanders = ['cp-1', 'cp-2', 'cp-3'].filter((host) => !event.victims.includes(host))
        }
        if (
          event.type === 'drill.fault.phase' &&
          event.fault === sabotagedFault &&
          event.phase === 'break'
        ) {
          sabotage = Promise.all(
            bystanders.map((machine) => ssh(file, machine, holdAddressBriefly)),
          )
        }
      },
    },
  )

  await sabotage
  expect(result.exit, result.err).toBe(4)

  report = JSON.parse((await run(['judge', out, '-o', 'json'])).out) as DrillReport
  expectFaultsVerified(report, faults)
})

it.each(partitions)('shows that the address never has two holders in %s', (id) => {
  expect(getFault(id).virtualIp).toMatchObject({ splitMs: 0, possibleSplitMs: 0 })
  expect(getFault(id).reasons.map(({ kind }) => kind)).not.toContain('service-never-returned')
})

it('has no holder without a majority', () => {
  expect(getFault('corosync-all-cut').virtualIp?.gapMs).toBeGreaterThan(0)
  expect(
    getFault('corosync-all-cut').measured.find(({ probe }) => probe === 'new connection')?.failed,
  ).toBeGreaterThan(0)
})

it('fails a partition in which two machines have the address', () => {
  expect(getFault(sabotagedFault).verdict).toBe('fail')
  expect(getFault(sabotagedFault).reasons.map(({ kind }) => kind)).toContain('virtual-ip-split')
})

it('measures how long a frozen holder keeps the address after its thaw', () => {
  expect(getFault('holder-freeze').virtualIp?.afterThawMs).toBeGreaterThan(0)
})
