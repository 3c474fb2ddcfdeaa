import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { KubernetesObject } from '../src/client/kubernetes.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import { measureDuring } from '../src/drill/probes/measure-during.js'
import { withReadOnlySession } from '../src/operate/access/find-target.js'
import type { Session } from '../src/operate/access/session.js'
import { toMeasuredCluster } from '../src/operate/change/measured-cluster.js'
import { measure } from './support/command.js'
import { collect, report, toFigures } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// Backup and restore of a cluster with 10,000 objects of 1 KB each. Clients measure the backup.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)
const objectCount = 10_000
const concurrency = 32
const name = 'backup'

const { values, note } = collect()

const fill = async ({ connections }: Session): Promise<void> => {
  if (!connections) throw new Error('there are no credentials')

  const api = connections.endpoint
  const data = { text: 'x'.repeat(1000) }
  let next = 0

  const create = async (): Promise<void> => {
    while (next < objectCount) {
      const object: KubernetesObject = {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: `object-${next++}`, namespace: 'default' },
        data,
      }

      await api.create(object, { deadlineMs: 30_000 })
    }
  }

  await Promise.all(Array.from({ length: concurrency }, create))
}

await withScratch(name, async ({ root, withCluster }) => {
  const text = renderInitialClusterFile({
    name,
    controlPlanes: 3,
    workers: 2,
    balancers: 2,
    zones: 3,
  })
  const directory = join(root, 'backups')
  await withCluster(text, async (file) => {
    await measure(['up', file])
    const options = { emit: () => {}, signal: new AbortController().signal }
    await withReadOnlySession(file, options, async (session, { provider }) => {
      await fill(session)
      for (let round = 0; round < rounds; round++) {
        const work = () => measure(['backup', 'create', file, '--to', directory])
        const { result, clientOutages } = await measureDuring(
          await toMeasuredCluster(session, provider),
          work,
        )
        note('backup create', result.ms / 1000)

        note(
          'backup create: requests that failed',
          clientOutages.some((client) => client.total > 0)
            ? clientOutages.reduce((sum, client) => sum + client.failed, 0)
            : Number.NaN,
        )
      }
    })

    const latest = join(directory, readdirSync(directory).sort().at(-1) ?? '')
    for (let round = 0; round < rounds; round++) {
      note(
        'restore of a running cluster',
        (await measure(['restore', latest, '--yes', name])).ms / 1000,
      )
      await measure(['down', file])
      note(
        'restore on empty machines',
        (await measure(['restore', latest, '--yes', name])).ms / 1000,
      )
    }
  })
})

const goals: Readonly<Record<string, number>> = {
  'backup create': 5,
  'backup create: requests that failed': 0,
  'restore of a running cluster': 40,
  'restore on empty machines': 40,
}

report(
  'Backup and restore of a cluster with 10,000 objects: 3 control planes, 2 balancers, 2 workers',
  toFigures(values, goals),
)
