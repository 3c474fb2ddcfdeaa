import { join } from 'node:path'
import { deployExampleApplication, getApplicationOutageSeconds } from './support/application.js'
import { drill } from './support/drills.js'
import { collect, report, toFigures } from './support/figures.js'
import { type Settings, withSettings } from './support/guide.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// What the node grace period costs an application without fast failover. A long one hurts when a
// worker is lost, and a short one when workers merely cannot reach the API.
//   QUORATE_BENCH_ROUNDS=1   runs of each fault      QUORATE_BENCH_ONLY=eager,fast,standard   only these settings (support/guide.ts)
const faults = {
  'worker-power': 'a worker loses power',
  'workers-cut': 'workers are cut off from the API',
}

const { values, note } = collect()

const measureFaults = async (file: string, settings: string, out: string): Promise<void> => {
  const probe = await deployExampleApplication(file)
  const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 1)
  const runs = await drill(file, Object.keys(faults), rounds, out, probe)

  for (const [id, label] of Object.entries(faults)) {
    for (const run of runs.filter((candidate) => candidate.id === id)) {
      note(`${settings}: ${label}`, getApplicationOutageSeconds(run))
    }
  }
}

await withScratch('lost-worker', async (scratch) => {
  for (const settings of selectCases(['eager', 'fast', 'standard'])) {
    const work = (file: string) => measureFaults(file, settings, join(scratch.root, settings))
    await withSettings(scratch, settings as Settings, work, { hasFastFailover: false })
  }
})

const goals = {
  [`fast: ${faults['worker-power']}`]: 8,
  [`standard: ${faults['worker-power']}`]: 20,
}

report('Outage of an application', toFigures(values, goals), { firstColumn: 'Settings' })
