import { join } from 'node:path'
import { pause } from '../src/base/clock.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { drill, quorate, requireRow } from './support/drills.js'
import { columns, median } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { countFrom } from './support/settings.js'

// The outage for each fault of the balancers, with keepalived and with Pacemaker. The three
// balancers have no other role, so that no election of etcd adds to an outage.
const repeat = countFrom('QUORATE_BENCH_REPEAT', 1)
const kinds = ['haproxy-keepalived', 'haproxy-pacemaker'] as const

/** The words for a row, and its fault with each kind. */
const both = (words: string, id: string): [string, string, string] => [words, id, id]

const faults: [words: string, keepalived: string | undefined, pacemaker: string][] = [
  both('haproxy killed', 'proxy-kill'),
  both('haproxy frozen', 'proxy-freeze'),
  both('haproxy stopped', 'proxy-stop'),
  ['keepalived or Pacemaker killed', 'keepalived-kill', 'pacemaker-kill'],
  ['keepalived or Pacemaker frozen', 'keepalived-freeze', 'pacemaker-freeze'],
  ['keepalived or Pacemaker stopped', 'keepalived-stop', 'pacemaker-stop'],
  ['Corosync killed', undefined, 'corosync-kill'],
  ['Corosync frozen', undefined, 'corosync-freeze'],
  ['Corosync stopped', undefined, 'corosync-stop'],
  both('holder reboots', 'holder-reboot'),
  both('holder loses power', 'holder-power'),
  both('holder frozen, then thawed', 'holder-freeze'),
  both('holder cut off', 'holder-isolated'),
  both('holder sends no packets', 'holder-mute'),
  both('holder receives no packets', 'holder-deaf'),
  ["Corosync's traffic lost at the holder", undefined, 'corosync-holder-cut'],
  ["Corosync's traffic lost between the holder and one other", undefined, 'corosync-pair-cut'],
  ["VRRP or Corosync's traffic lost between all", 'vrrp-cut', 'corosync-all-cut'],
  both('another machine claims the address', 'rogue-virtual-ip'),
]

const seconds = (ms: number): string =>
  ms > 0 && ms < 10 ? 'under 0.01 s' : `${(ms / 1000).toFixed(ms < 995 ? 2 : 1)} s`

const outageOf = (id: string, all: readonly FaultReport[]): string => {
  const { span, longest, untilRevert } = requireRow(id, all, repeat)
  if (untilRevert > 0 || all.some((one) => one.id === id && one.apiExpected === 'unreachable')) {
    return 'until the repair'
  }
  if (
    span.median > 2 * longest.median &&
    all.some((one) => one.id === id && one.predicted.repeats)
  ) {
    return `${seconds(longest.median)}, repeatedly`
  }

  return span.max === 0
    ? 'none'
    : `${seconds(span.median)}${span.min < span.max ? ` (${seconds(span.min)} to ${seconds(span.max)})` : ''}`
}

/** The second holder needs a moment to take the address, and the revert takes one too. */
const splitLasted = ({ virtualIp, times }: FaultReport): boolean =>
  (virtualIp?.splitMs ?? 0) >
  0.75 * ((times.healedMs ?? Infinity) - (times.effectiveMs ?? times.armedMs ?? times.plannedMs))

const holdersOf = (id: string, all: readonly FaultReport[]): string => {
  const seen = all.flatMap((one) => (one.id === id && one.virtualIp ? [one.virtualIp] : []))
  const thaws = seen.flatMap(({ afterThawMs }) => afterThawMs ?? [])
  if (thaws.length > 0) return `${seconds(median(thaws))} after the thaw`

  const longestMs = Math.max(...seen.map(({ splitMs }) => splitMs))
  if (longestMs === 0) {
    return seen.some(({ possibleSplitMs }) => possibleSplitMs) ? 'not known' : 'never'
  }

  return all.some((one) => one.id === id && splitLasted(one))
    ? 'until the repair'
    : seconds(longestMs)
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

const accuracyOf = (all: readonly FaultReport[] = []): string =>
  seconds(
    median(
      all.flatMap(
        ({ measured }) =>
          measured.find(({ probe }) => probe === 'new connection')?.uncertaintyMs ?? [],
      ),
    ),
  )

const head = [
  'Fault',
  ...['keepalived', 'Pacemaker'].flatMap((name, i) => [
    `${name}: outage, ±${accuracyOf(runs[i])}`,
    'two holders',
  ]),
]

const rows = faults.map(([words, ...ids]) => [
  words,
  ...ids.flatMap((id, i) =>
    id ? [outageOf(id, runs[i] ?? []), holdersOf(id, runs[i] ?? [])] : ['', ''],
  ),
])

columns([head, ...rows])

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

const rounded = (_: string, value: unknown): unknown =>
  typeof value === 'number' ? Math.round(value) : value

const result = {
  title: 'Outages with keepalived and with Pacemaker',
  at: new Date().toISOString(),
  repeat,
  columns: head,
  rows,
  runs: figures,
}

console.log(JSON.stringify(result, rounded, 2))
