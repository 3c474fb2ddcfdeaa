import { join } from 'node:path'
import { pause } from '../src/base/clock.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { drill, quorate, requireRow } from './support/drills.js'
import { median, printColumns } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// The outage for each fault of the balancers, with keepalived and with Pacemaker. The three
// balancers have no other role, so that no election of etcd adds to an outage.
const repeat = readCountSetting('QUORATE_BENCH_REPEAT', 1)
const kinds = ['haproxy-keepalived', 'haproxy-pacemaker'] as const

/** A row whose fault has the same id with both kinds of balancer. */
const sharedFault = (label: string, id: string): [string, string, string] => [label, id, id]

const faults: [label: string, keepalived: string | undefined, pacemaker: string][] = [
  sharedFault('haproxy killed', 'proxy-kill'),
  sharedFault('haproxy frozen', 'proxy-freeze'),
  sharedFault('haproxy stopped', 'proxy-stop'),
  ['keepalived or Pacemaker killed', 'keepalived-kill', 'pacemaker-kill'],
  ['keepalived or Pacemaker frozen', 'keepalived-freeze', 'pacemaker-freeze'],
  ['keepalived or Pacemaker stopped', 'keepalived-stop', 'pacemaker-stop'],
  ['Corosync killed', undefined, 'corosync-kill'],
  ['Corosync frozen', undefined, 'corosync-freeze'],
  ['Corosync stopped', undefined, 'corosync-stop'],
  sharedFault('holder reboots', 'holder-reboot'),
  sharedFault('holder loses power', 'holder-power'),
  sharedFault('holder frozen, then thawed', 'holder-freeze'),
  sharedFault('holder cut off', 'holder-isolated'),
  sharedFault('holder sends no packets', 'holder-mute'),
  sharedFault('holder receives no packets', 'holder-deaf'),
  ["Corosync's traffic lost at the holder", undefined, 'corosync-holder-cut'],
  ["Corosync's traffic lost between the holder and one other", undefined, 'corosync-pair-cut'],
  ["VRRP or Corosync's traffic lost between all", 'vrrp-cut', 'corosync-all-cut'],
  sharedFault('another machine claims the address', 'rogue-virtual-ip'),
]

const formatSeconds = (ms: number): string =>
  ms > 0 && ms < 10 ? 'under 0.01 s' : `${(ms / 1000).toFixed(ms < 995 ? 2 : 1)} s`

const describeOutage = (id: string, reports: readonly FaultReport[]): string => {
  const { span, longest, untilRevert } = requireRow(id, reports, repeat)
  if (
    untilRevert > 0 ||
    reports.some((run) => run.id === id && run.apiExpected === 'unreachable')
  ) {
    return 'until the repair'
  }
  if (
    span.median > 2 * longest.median &&
    reports.some((run) => run.id === id && run.predicted.repeats)
  ) {
    return `${formatSeconds(longest.median)}, repeatedly`
  }

  return span.max === 0
    ? 'none'
    : `${formatSeconds(span.median)}${span.min < span.max ? ` (${formatSeconds(span.min)} to ${formatSeconds(span.max)})` : ''}`
}

/** The second holder needs a moment to take the address, and the revert takes one too. */
const splitLasted = ({ virtualIp, times }: FaultReport): boolean =>
  (virtualIp?.splitMs ?? 0) >
  0.75 * ((times.healedMs ?? Infinity) - (times.effectiveMs ?? times.armedMs ?? times.plannedMs))

const describeTwoHolders = (id: string, reports: readonly FaultReport[]): string => {
  const observations = reports.flatMap((run) =>
    run.id === id && run.virtualIp ? [run.virtualIp] : [],
  )
  const thaws = observations.flatMap(({ afterThawMs }) => afterThawMs ?? [])
  if (thaws.length > 0) return `${formatSeconds(median(thaws))} after the thaw`

  const longestMs = Math.max(...observations.map(({ splitMs }) => splitMs))
  if (longestMs === 0) {
    return observations.some(({ possibleSplitMs }) => possibleSplitMs) ? 'not known' : 'never'
  }

  return reports.some((run) => run.id === id && splitLasted(run))
    ? 'until the repair'
    : formatSeconds(longestMs)
}

const runs: FaultReport[][] = []

await withScratch('virtual-ip', async ({ root, withCluster }) => {
  for (const [i, kind] of kinds.entries()) {
    console.error(`${kind}: building the cluster`)
    const text = renderInitialClusterFile(
      { name: kind, controlPlanes: 3, workers: 0, balancers: 3, zones: 3, timing: 'fast' },
      kind,
    )
    const ids = faults.flatMap((row) => row[i + 1] ?? [])

    await withCluster(text, async (file) => {
      await quorate(['up', file])
      // The drill chooses its rate by the idle CPUs, and a new cluster still fills its caches.
      await pause(30_000)
      runs.push(await drill(file, ids, repeat, join(root, `${kind}-drill`)))
    })
  }
})

const formatAccuracy = (reports: readonly FaultReport[] = []): string =>
  formatSeconds(
    median(
      reports.flatMap(
        ({ measured }) =>
          measured.find(({ probe }) => probe === 'new connection')?.uncertaintyMs ?? [],
      ),
    ),
  )

const headers = [
  'Fault',
  ...['keepalived', 'Pacemaker'].flatMap((name, i) => [
    `${name}: outage, ±${formatAccuracy(runs[i])}`,
    'two holders',
  ]),
]

const rows = faults.map(([label, ...ids]) => [
  label,
  ...ids.flatMap((id, i) =>
    id ? [describeOutage(id, runs[i] ?? []), describeTwoHolders(id, runs[i] ?? [])] : ['', ''],
  ),
])

printColumns([headers, ...rows])

const figures = kinds.flatMap((balancer, i) =>
  (runs[i] ?? []).map(({ id, verdict, reasons, predicted, measured, virtualIp }) => {
    const { spanMs, uncertaintyMs } = measured.find(({ probe }) => probe === predicted.probe) ?? {}
    return {
      balancer,
      id,
      verdict,
      reasons: reasons.map(({ says }) => says),
      predictedMs: predicted.worstMs,
      spanMs,
      uncertaintyMs,
      ...virtualIp,
    }
  }),
)

const roundNumbers = (_: string, value: unknown): unknown =>
  typeof value === 'number' ? Math.round(value) : value

const result = {
  title: 'Outages with keepalived and with Pacemaker',
  at: new Date().toISOString(),
  repeat,
  columns: headers,
  rows,
  runs: figures,
}

console.log(JSON.stringify(result, roundNumbers, 2))
