import { join } from 'node:path'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { packageFile } from '../src/package.js'
import { imageArchives } from '../test/in-use/images.js'
import { measure } from './support/command.js'
import { drill } from './support/drills.js'
import { collect, report, toFigures } from './support/figures.js'
import { type Settings, withSettings } from './support/guide.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// What the node grace period costs an application. A long one hurts when a worker is lost, and a
// short one when workers merely cannot reach the API.
//   QUORATE_BENCH_ROUNDS=1   runs of each fault      QUORATE_BENCH_ONLY=eager,fast,standard   only these settings (support/guide.ts)
const faults = {
  'worker-power': 'a worker loses power',
  'workers-cut': 'workers are cut off from the API',
}

const { values, note } = collect()

/** Seconds from the first to the last failed request of the application. */
const getOutageSeconds = ({ applications = [], effectProof }: FaultReport): number => {
  const spans = applications.flatMap(({ measured }) => measured.map(({ spanMs }) => spanMs))
  return effectProof.proven && spans.length > 0 ? Math.max(...spans) / 1000 : Number.NaN
}

await withScratch('lost-worker', async (scratch) => {
  const { nginx } = await imageArchives()
  for (const settings of selectCases(['eager', 'fast', 'standard'])) {
    await withSettings(scratch, settings as Settings, async (file) => {
      const kubectl = (...args: string[]): Promise<unknown> =>
        measure(['kubectl', '--file', file, '--', ...args])

      await measure(['image', 'load', '--file', file, nginx, '--name', 'nginx:stable'])
      await kubectl('apply', '-f', packageFile('examples/application/web.yaml'))
      await kubectl('rollout', 'status', 'deployment/web', '--timeout=180s')

      const probe = ['--probe', 'http://web.default.svc/']
      const runs = await drill(
        file,
        Object.keys(faults),
        readCountSetting('QUORATE_BENCH_ROUNDS', 1),
        join(scratch.root, settings),
        probe,
      )

      for (const [id, label] of Object.entries(faults)) {
        for (const run of runs.filter((candidate) => candidate.id === id)) {
          note(`${settings}: ${label}`, getOutageSeconds(run))
        }
      }
    })
  }
})

const goals = {
  [`fast: ${faults['worker-power']}`]: 8,
  [`standard: ${faults['worker-power']}`]: 20,
}

report('Outage of an application', toFigures(values, goals), { firstColumn: 'Settings' })
