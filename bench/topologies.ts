import { readFileSync } from 'node:fs'
import { renderInitialClusterFile } from '../src/config/init.js'
import { measure } from './support/command.js'
import { type Figure, median, report } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// How long each topology takes to build and pass its checks, compared with the default. Those that
// need the user's own etcd or balancer, or another cluster (a hosted control plane), are timed in
// the tests that provide these.
//   QUORATE_BENCH_ROUNDS=3            runs of each topology
//   QUORATE_BENCH_ONLY=default,five   only these topologies
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 1)

const examples = [
  'single',
  'three-machines',
  'nginx',
  'node-local',
  'separate-etcd',
  'metallb',
  'five-control-planes',
]

/** The default cluster, and variants with another number of control planes. */
const three = renderInitialClusterFile({
  name: 'default',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
const five = renderInitialClusterFile({
  name: 'five',
  controlPlanes: 5,
  workers: 2,
  balancers: 2,
  zones: 3,
})

const topologies: [name: string, text: string][] = [
  ['default', three],
  ['five', five],
  ...examples.map((name): [string, string] => [
    name,
    readFileSync(`examples/${name}.yaml`, 'utf8'),
  ]),
]

const only = selectCases(topologies.map(([name]) => name))
const files = topologies.filter(([name]) => only.includes(name))

const times: Record<string, number[]> = {}

await withScratch('topologies', async ({ withCluster }) => {
  for (let round = 0; round < rounds; round++) {
    // Each one is first as often as last.
    for (const [name, text] of round % 2 === 0 ? files : [...files].reverse()) {
      const { ms } = await withCluster(text, (file) => measure(['up', file, '-o', 'json']))
      times[name] = [...(times[name] ?? []), ms / 1000]
      console.error(`${name}: ${(ms / 1000).toFixed(1)} s`)
    }
  }
})

const getRatiosToDefault = (name: string): number[] =>
  times.default
    ? (times[name] ?? []).map((seconds, i) => seconds / (times.default?.[i] ?? Number.NaN))
    : []

const figures: Figure[] = [
  ...files.map(([name]) => ({ name, unit: 's', values: times[name] ?? [] })),
  {
    name: 'five control planes instead of three, times',
    unit: 'x',
    values: getRatiosToDefault('five'),
    goal: { at: 'most', value: 1.7 },
  },
  {
    name: 'five control planes and five workers, times the default',
    unit: 'x',
    values: getRatiosToDefault('five-control-planes'),
  },
]

report(
  'From nothing to a cluster whose claims hold, by topology',
  figures.filter(({ values }) => values.length > 0),
  { medianDefaultS: median(times.default ?? []) },
)
