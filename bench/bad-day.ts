import { writeFileSync } from 'node:fs'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { Event } from '../src/model/event.js'
import { breakages } from '../test/support/lab/breakages.js'
import { attempt, measure } from './support/command.js'
import { collect, report, toFigures } from './support/figures.js'
import { withScratch } from './support/scratch.js'

// How long `quorate up` needs to give up if it cannot succeed, and to roll a harmful setting back.
// It measures the step that fails, which starts before there is any evidence.

const text = renderInitialClusterFile({
  name: 'bad-day',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})

const harmfulSettings = [
  [
    'Rollback, because new pods get no DNS',
    'kubelet: { config: { clusterDNS: [10.96.0.11] } }',
    'Q4334',
  ],
  [
    'Rollback, because the API server exits',
    'controlPlane: { extraArgs: { apiServer: { audit-policy-file: /absent } } }',
    'Q4352',
  ],
] as const

const { values, note } = collect()
const goals: Record<string, number> = {}

/** Seconds of the step that fails with this code. NaN if none does. */
const measureFailure = async (file: string, code: string): Promise<number> => {
  const { out, err } = await attempt(['up', file, '-o', 'events'])
  const events = (out.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line) as Event)

  for (const event of events) {
    if (event.type === 'step.failed' && event.problem.code === code) return event.ms / 1000
  }

  console.error(err)
  return Number.NaN
}

await withScratch('bad-day', (scratch) =>
  scratch.withCluster(text, async (file) => {
    await measure(['up', file])

    for (const [name, setting, code] of harmfulSettings) {
      writeFileSync(file, `${text}  ${setting}\n`)
      goals[name] = 60
      note(name, await measureFailure(file, code))
    }

    writeFileSync(file, text)
    await measure(['up', file])

    const damage = breakages.find(({ title }) => title === 'etcd: damaged data')
    if (!damage) throw new Error('no breakage damages the data of etcd')
    await measure(['ssh', '--file', file, damage.machine, damage.script])

    const name = 'Error, because the data of an etcd member is damaged'
    goals[name] = 30
    note(name, await measureFailure(file, 'Q5957'))
  }),
)

report('Commands that cannot succeed', toFigures(values, goals), { firstColumn: 'Case' })
