import { pause } from '../src/base/clock.js'
import { collect, type Figure, median, report } from './support/figures.js'
import { compilePrevious, previousRelease, runCurrent } from './support/releases.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// How long the everyday commands take in a healthy lab, with this version and the previous release.
// Each has its own default lab, and they take turns.
//   QUORATE_BENCH_ROUNDS=2   labs for each version
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 2)
const runsPerLab = 3
const settleMs = 20_000
const commands = ['status', 'check', 'plan', 'up']

const { values, note } = collect()

await withScratch('commands', async ({ root, withCluster }) => {
  const versions = Object.entries({ previous: compilePrevious(root), current: runCurrent })

  for (let round = 0; round < rounds; round++) {
    for (const [version, run] of round % 2 === 0 ? versions : versions.toReversed()) {
      const { out: text } = await run('init', '--name', 'commands')

      await withCluster(text, async (file) => {
        await run('up', file, '--source', 'modules')
        await pause(settleMs)

        for (const command of Array<string[]>(runsPerLab).fill(commands).flat()) {
          note(`${command} ${version}`, (await run(command, file)).seconds)
        }
      })
    }
  }
})

const figures = commands.flatMap((command): Figure[] => {
  const previous = values[`${command} previous`] ?? []
  const current = values[`${command} current`] ?? []
  const ratio = median(current) / median(previous)

  return [
    { name: `${command}: this version`, unit: 's', values: current },
    { name: `${command}: ${previousRelease.version}`, unit: 's', values: previous },
    { name: `${command}: ratio`, unit: '', values: [ratio], goal: { at: 'most', value: 0.5 } },
  ]
})

report('Commands in a healthy lab', figures, { firstColumn: 'Command' })
