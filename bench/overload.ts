import { cpus } from 'node:os'
import { parseArgs } from 'node:util'
import { monotonicMs, pause } from '../src/base/clock.js'
import type { FaultSpec } from '../src/drill/faults/fault.js'
import { openFault } from '../src/drill/faults/inject/open-fault.js'
import { overloadFaults } from '../src/drill/faults/table/overload.js'
import type { MeasuredCluster } from '../src/drill/probes/measured-cluster.js'
import type { Sample, Series } from '../src/drill/probes/samples.js'
import { startClients } from '../src/drill/probes/start-clients.js'
import { controlPlanes } from '../src/model/cluster.js'
import { withReadOnlySession } from '../src/operate/access/find-target.js'
import { toMeasuredCluster } from '../src/operate/change/measured-cluster.js'
import { raisePriority } from '../src/operate/provider/raise-priority.js'
import { logDrillEvent } from './support/drills.js'
import { openWatches, readCounters, waitForLeaders } from './support/failover-counters.js'
import { printColumns } from './support/figures.js'
import { type Settings, withSettings } from './support/guide.js'
import { withScratch } from './support/scratch.js'

// What a cluster does needlessly while all control planes are overloaded. Nothing has failed, so
// each leader change, restart and rejected connection is caused by the detection of failures.
//   --settings a,b   timing profiles, and `guide` for kubeadm's defaults (support/guide.ts); default fast,standard,guide
//   --faults a,b     default: all faults of the category overload
//   --mild           less overload than in a drill
//   --repeat N       runs of each fault; a cell has the worst of them
const { values: flags } = parseArgs({
  options: {
    settings: { type: 'string', default: 'fast,standard,guide' },
    faults: { type: 'string' },
    mild: { type: 'boolean' },
    repeat: { type: 'string', default: '1' },
  },
})

/** Replaces parameters of the scripts. */
const mild = { percent: 80, writes_per_second: 25, parallel: 15 }

const toMildFault = ({ mechanism, ...spec }: FaultSpec): FaultSpec => ({
  ...spec,
  mechanism:
    mechanism.kind === 'script'
      ? { ...mechanism, parameters: (context) => ({ ...mechanism.parameters(context), ...mild }) }
      : mechanism,
})

const faults = (flags.faults?.split(',') ?? overloadFaults.map(({ id }) => id)).map((id) => {
  const spec = overloadFaults.find((fault) => fault.id === id)
  if (!spec) {
    throw new Error(`${id} is not one of ${overloadFaults.map((fault) => fault.id).join(', ')}`)
  }
  return flags.mild ? toMildFault(spec) : spec
})

/** Fixed, unlike the load of a drill, so that all settings get the same load. */
const rates = {
  newHz: 10,
  writeHz: 5,
  keptHz: 0,
  http2Hz: 0,
  directHz: 0,
  watchHz: 0,
  readHz: 0,
  workHz: 0,
}

const watches = 12
const calmMs = 2500
const recoveredWithinMs = 90_000

const headers = [
  'Overload',
  'etcd leader changes',
  'Controller leader changes',
  'Virtual IP moves',
  'Restarts',
  'Gates closed',
  'Nodes not ready',
  'Connections rejected, %',
  `Watches cut, of ${watches}`,
  'Reads not answered in 2 s, %',
  'Recovered, s',
]

type ReadSeries = (fromMs: number, toMs: number) => Series[]

/**
 * Waits until no request has failed for `calmMs`. Returns the time at which the last failed request
 * ended, at least `sinceMs`.
 */
const waitForCalm = async (series: ReadSeries, sinceMs: number): Promise<number> => {
  while (monotonicMs() < sinceMs + recoveredWithinMs) {
    await pause(500)
    const samples = series(sinceMs - 2000, monotonicMs()).flatMap(
      (probeSeries) => probeSeries.samples,
    )
    const lastMs = Math.max(
      sinceMs,
      ...samples.filter((sample) => !sample.ok).map((sample) => sample.atMs + sample.tookMs),
    )
    if (samples.some((sample) => sample.ok && sample.atMs >= lastMs + calmMs)) return lastMs
  }

  throw new Error(
    `could not measure: requests still fail after ${recoveredWithinMs / 1000} s without a fault`,
  )
}

const isRejected = ({ why = '' }: Sample): boolean => /refused|reset|closed|no route/.test(why)

const unknown = '?'

const findWorstCell = (cells: readonly string[]): string =>
  cells.filter((cell) => cell !== unknown).sort((a, b) => Number(b) - Number(a))[0] ?? unknown

const measureFault = async (
  access: MeasuredCluster,
  series: ReadSeries,
  spec: FaultSpec,
): Promise<string[]> => {
  const { cluster, fleet } = access
  const fault = await openFault(spec, controlPlanes(cluster), {
    cluster,
    fleet,
    id: spec.id,
    undoAfterMs: spec.holdMs + 60_000,
  })

  await fault.prepare()
  const before = await readCounters(access)
  const closeWatches = await openWatches(access, watches)
  const { atMs: fromMs } = await fault.inject()
  const effect = await fault.awaitEffect(spec.holdMs)

  await pause(fromMs + spec.holdMs - monotonicMs())
  const { atMs: toMs } = await fault.undo()
  const revertedAt = Date.now()
  for (const { proven, says } of [effect, await fault.awaitUndone(30_000)]) {
    if (!proven) throw new Error(`could not measure ${spec.id}: ${says}`)
    console.error(`  ${spec.id}: ${says}`)
  }

  const calmAtMs = await waitForCalm(series, toMs)
  const cutWatches = closeWatches()
  await waitForLeaders(access, revertedAt)

  const after = await readCounters(access)
  const reads = series(fromMs, toMs).flatMap((probeSeries) =>
    probeSeries.probe === 'new connection' ? probeSeries.samples : [],
  )
  const valid = reads.filter((read) => !read.void)

  // If the load client has stalled, the shares are unknown. The counters do not depend on it.
  const isOnTime = valid.length >= (0.8 * rates.newHz * spec.holdMs) / 1000
  const share = (count: number): string =>
    isOnTime ? String(Math.ceil((100 * count) / valid.length)) : unknown

  const failed = valid.filter((read) => !read.ok)
  const rejected = failed.filter(isRejected).length
  const increases = (
    ['etcdLeader', 'controllers', 'virtualIp', 'restarts', 'gates', 'deadNodes'] as const
  ).map((name) => after[name] - before[name])

  return [
    ...increases.map(String),
    share(rejected),
    String(cutWatches),
    share(failed.length - rejected),
    ((calmAtMs - toMs) / 1000).toFixed(1),
  ]
}

const measureSettings = (file: string): Promise<string[][]> =>
  withReadOnlySession(
    file,
    { emit: logDrillEvent, signal: new AbortController().signal },
    async (session, { provider }) => {
      const access = await toMeasuredCluster(session, provider)
      const clients = await startClients(access, { rates })
      try {
        const series: ReadSeries = (fromMs, toMs) => clients.series(fromMs, toMs)
        await clients.beginSet('overload')
        await waitForCalm(series, monotonicMs())

        const runs = faults.map((): string[][] => [])
        for (let round = 0; round < Number(flags.repeat); round++) {
          for (const [i, spec] of faults.entries()) {
            const cells = await measureFault(access, series, spec)
            runs[i]?.push(cells)
            console.error(`  ${cells.join(' | ')}`)
          }
        }

        return runs.map((rows) =>
          headers
            .slice(1)
            .map((_, column) => findWorstCell(rows.map((row) => row[column] ?? unknown))),
        )
      } finally {
        await clients.stop()
      }
    },
  )

// As in a drill.
raisePriority()

await withScratch('overload', async (scratch) => {
  const tables: string[][][] = []
  const settings = flags.settings.split(',') as Settings[]
  for (const setting of settings) tables.push(await withSettings(scratch, setting, measureSettings))

  const rows = faults.map(({ id }, row) => [
    `${id.replace('overload-', '')}${flags.mild ? ', mild' : ''}`,
    ...headers.slice(1).map((_, column) => tables.map((table) => table[row]?.[column]).join(' / ')),
  ])
  console.error(`\nEach cell: ${settings.join(' / ')}`)
  printColumns([headers, ...rows])

  const computer = { cpus: cpus().length, cpu: cpus()[0]?.model }
  console.log(
    JSON.stringify({
      title: 'Overload of all control planes',
      at: new Date().toISOString(),
      ...computer,
      settings,
      columns: headers,
      rows,
    }),
  )
})
