import { cpus, release } from 'node:os'
import { join } from 'node:path'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { BalancerKind } from '../src/model/cluster.js'
import { buildOutageRow, drill, formatSpread, quorate, type Row } from './support/drills.js'
import { notMeasured, printColumns } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// Outages of new connections with each kind of balancer, for the same faults and on the same
// machines, except for those that a balancer needs itself.
const repeat = readCountSetting('QUORATE_BENCH_REPEAT', 1)
const kinds: BalancerKind[] = ['haproxy-keepalived', 'nginx-keepalived', 'node-local']

const faults = [
  'apiserver-kill',
  'apiserver-freeze',
  'proxy-kill',
  'proxy-freeze',
  'holder-power',
  'control-plane-power',
  'zone-power',
]

const rowsByKind = new Map<BalancerKind, Map<string, Row>>()

await withScratch('balancers', async ({ root, withCluster }) => {
  for (const kind of kinds) {
    console.error(`${kind}: building the cluster`)
    const text = renderInitialClusterFile(
      { name: kind, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 },
      kind,
    )
    const runs = await withCluster(text, async (file) => {
      await quorate(['up', file])
      return await drill(file, faults, repeat, join(root, `${kind}-drill`))
    })

    rowsByKind.set(
      kind,
      new Map(
        faults.flatMap((id) => buildOutageRow(id, runs) ?? []).map((row) => [row.fault, row]),
      ),
    )
  }
})

const formatCell = (row: Row | undefined): string =>
  row ? `${formatSpread(row.span)} / ${formatSpread(row.longest)}` : '-'

console.error(
  '\nSpan from first to last failure / longest run of failures, milliseconds, new connections',
)

printColumns([
  ['fault', ...kinds],
  ...faults.map((id) => [id, ...kinds.map((kind) => formatCell(rowsByKind.get(kind)?.get(id)))]),
])

/** With a proxy on each node, no machine holds a virtual IP. */
const applies = (kind: BalancerKind, id: string): boolean =>
  kind !== 'node-local' || !/^(holder|proxy)-/.test(id)

for (const kind of kinds) {
  for (const id of faults) {
    if (applies(kind, id) && !rowsByKind.get(kind)?.has(id)) notMeasured(`${id} with ${kind}`)
  }
}

const rows = kinds.flatMap((kind) =>
  [...(rowsByKind.get(kind)?.values() ?? [])].map((row) => ({ balancer: kind, ...row })),
)

console.log(
  JSON.stringify(
    {
      title: 'Fail-over by kind of balancer',
      at: new Date().toISOString(),
      cpus: cpus().length,
      cpu: cpus()[0]?.model,
      kernel: release(),
      rows,
    },
    undefined,
    2,
  ),
)
