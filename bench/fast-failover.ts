import { dirname, join } from 'node:path'
import { stringify } from 'yaml'
import type { FaultReport } from '../src/drill/report/drill-report.js'
import { ensurePlugin } from '../test/support/plugins/plugins.js'
import { findHelm } from '../test/support/shop/helm.js'
import { deployExampleApplication, getApplicationOutageSeconds } from './support/application.js'
import { measure } from './support/command.js'
import { drill, quorate } from './support/drills.js'
import { collect, report, toFigures } from './support/figures.js'
import { withSettings } from './support/guide.js'
import { type Scratch, withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// How long requests and DNS queries fail with fast failover, after a worker or a zone loses power.
//   QUORATE_BENCH_ROUNDS=5   runs of worker-power      QUORATE_BENCH_ONLY=fast,standard,cilium   only these clusters
const workerRounds = readCountSetting('QUORATE_BENCH_ROUNDS', 5)

/** The first run takes the leader of kube-controller-manager with it, if that is in the zone. */
const zoneRounds = 2

const { values, note } = collect()

const getDnsOutageSeconds = ({ measured, effectProof }: FaultReport): number => {
  const result = measured.find(({ probe, total }) => probe === 'DNS' && total > 0)
  return effectProof.proven && result ? result.spanMs / 1000 : Number.NaN
}

const measureCluster = async (file: string, title: string, out: string): Promise<void> => {
  const probe = await deployExampleApplication(file)

  const measureFault = async (id: string, rounds: number, row: string): Promise<void> => {
    const runs = await drill(file, [id], rounds, join(out, id), probe)
    for (const run of runs.filter((candidate) => candidate.id === id)) {
      note(`${row}: application`, getApplicationOutageSeconds(run))
      note(`${row}: DNS`, getDnsOutageSeconds(run))
    }
  }

  await measureFault('worker-power', workerRounds, `worker, ${title}`)
  if (title === 'fast') await measureFault('zone-power', zoneRounds, `zone, ${title}`)
}

/** The cluster of examples/cilium.yaml, which has the profile `fast` and no kube-proxy. */
const withCilium = async (
  { withCluster }: Scratch,
  work: (file: string) => Promise<void>,
): Promise<void> => {
  const { spec, images } = await ensurePlugin('cilium')
  process.env.PATH = `${dirname(await findHelm())}:${process.env.PATH}`
  const text = stringify({
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name: 'bench-cilium' },
    spec: { ...spec, fastFailover: true },
  })

  await withCluster(text, async (file) => {
    for (const { archive, reference } of images) {
      await measure(['image', 'load', '--file', file, archive, '--name', reference])
    }
    await quorate(['up', file])
    await work(file)
  })
}

await withScratch('fast-failover', async (scratch) => {
  for (const name of selectCases(['fast', 'standard', 'cilium'])) {
    const out = join(scratch.root, name)
    if (name === 'fast' || name === 'standard') {
      await withSettings(scratch, name, (file) => measureCluster(file, name, out))
    } else {
      await withCilium(scratch, (file) => measureCluster(file, 'fast with Cilium', out))
    }
  }
})

const goalSeconds = { fast: 5, standard: 8, 'fast with Cilium': 5 }
const goals = Object.entries(goalSeconds).flatMap(([title, seconds]) =>
  ['application', 'DNS'].map((column) => [`worker, ${title}: ${column}`, seconds]),
)

report('Outage with fast failover', toFigures(values, Object.fromEntries(goals)), {
  firstColumn: 'Loss',
})
