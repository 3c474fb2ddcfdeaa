import { renderInitialClusterFile } from '../src/config/init.js'
import { loadCluster } from '../src/config/load.js'
import { evaluateHistory } from '../src/drill/history/evaluate.js'
import { planTree } from '../src/operate/change/engine.js'
import { simulate } from '../test/drill/history/support/simulate.js'
import { fakeWorld } from '../test/operate/support/fake-world.js'
import { collect, type Figure, report } from './support/figures.js'
import { readCountSetting } from './support/settings.js'

// Work that needs no machines, for a small and a ten times larger input. A ratio far above 10 is
// growth that is worse than linear.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)
const { values, note } = collect()

const measureSeconds = async (work: () => unknown): Promise<number> => {
  const startedMs = performance.now()
  await work()
  return (performance.now() - startedMs) / 1000
}

const timeEvaluation = (revisions: boolean) => (operations: number) => {
  const history = simulate({
    seed: 1,
    operations,
    clients: 10,
    registers: 200,
    revisions,
    lost: 0.002,
    refused: 0.01,
  })

  return measureSeconds(() => {
    const verdict = evaluateHistory(history).properties.find(
      (property) => property.property === 'register-linearizable',
    )?.verdict
    if (verdict !== 'valid') throw new Error(`the verdict of a valid history is ${verdict}`)
  })
}

const timePlanning = async (machines: number): Promise<number> => {
  const { cluster } = loadCluster(
    renderInitialClusterFile({
      name: 'fake',
      controlPlanes: 5,
      workers: machines - 8,
      balancers: 3,
      zones: 3,
    }),
    'fake.yaml',
  )
  if (!cluster) throw new Error('the file does not load')

  const world = fakeWorld(cluster)
  try {
    const session = await world.session(true)
    return await measureSeconds(() => planTree(session, world.tree))
  } finally {
    world.remove()
  }
}

const subjects = [
  {
    name: 'judge 100,000 operations with revisions',
    size: 100_000,
    seconds: timeEvaluation(true),
    maxSeconds: 3,
  },
  {
    name: 'judge 100,000 operations by search',
    size: 100_000,
    seconds: timeEvaluation(false),
    maxSeconds: 3,
  },
  { name: 'plan 500 machines', size: 500, seconds: timePlanning, maxSeconds: 2 },
]

const getRatioLabel = (name: string): string => `${name}, times a tenth of them`

for (let round = 0; round < rounds; round++) {
  for (const { name, size, seconds } of subjects) {
    const large = await seconds(size)
    note(name, large)
    note(getRatioLabel(name), large / (await seconds(size / 10)))
  }
}

report(
  'Work without machines',
  subjects.flatMap(({ name, maxSeconds }): Figure[] => [
    { name, unit: 's', values: values[name] ?? [], goal: { at: 'most', value: maxSeconds } },
    { name: getRatioLabel(name), unit: 'x', values: values[getRatioLabel(name)] ?? [] },
  ]),
)
