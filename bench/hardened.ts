import { renderInitialClusterFile } from '../src/config/init.js'
import { measure } from './support/command.js'
import { collect, report } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// What the hardened profile adds to the time of `up`, in pairs.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 5)
const { values, note } = collect()

await withScratch('hardened', async (scratch) => {
  for (let round = 0; round < rounds; round++) {
    // Each one is first as often as the other, so that filled caches favour neither.
    for (const hardened of round % 2 === 0 ? [false, true] : [true, false]) {
      await scratch.withCluster(
        renderInitialClusterFile({
          name: 'bench',
          controlPlanes: 3,
          workers: 2,
          balancers: 2,
          zones: 3,
          hardened,
        }),
        async (file) =>
          note(
            hardened ? 'hardened' : 'none',
            (await measure(['up', file, '-o', 'json'])).ms / 1000,
          ),
      )
    }
  }
})

const { none = [], hardened = [] } = values

report('The time of up with the hardened profile', [
  { name: 'without a profile', unit: 's', values: none },
  { name: 'hardened', unit: 's', values: hardened },
  {
    name: 'ratio',
    unit: 'x',
    values: hardened.map((seconds, i) => seconds / (none[i] ?? Number.NaN)),
  },
])
