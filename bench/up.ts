import { join } from 'node:path'
import { ensureBundle } from '../src/bundle/ensure.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import { loadCluster } from '../src/config/load.js'
import { removeLab } from '../src/lab/remove.js'
import { measure } from './support/command.js'
import { collect, type Figure, median, report } from './support/figures.js'
import { kubeadmByHand } from './support/kubeadm-by-hand.js'
import { type Scratch, withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// The main task of quorate: from nothing to a cluster whose checks pass. Compared with kubeadm on
// the same machines, following the common guides, in pairs.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)

const renderClusterFile = (name: string): string =>
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 })

const { values, note } = collect()

const quorateRound = async (file: string): Promise<void> => {
  const up = await measure(['up', file, '-o', 'json'])
  note('up', up.ms / 1000)
  note('memory', up.peakMiB)
  for (const stage of (JSON.parse(up.out) as { stages: { title: string; ms: number }[] }).stages) {
    note(`  ${stage.title}`, stage.ms / 1000)
  }
  note('down', (await measure(['down', file])).ms / 1000)
}

const byHandRound = async ({ root }: Scratch): Promise<void> => {
  const { cluster } = loadCluster(renderClusterFile('byhand'), 'byhand.yaml')
  if (!cluster) throw new Error('the file does not load')

  const { rootfs, layer, containerd, digest } = await ensureBundle({
    kubernetesVersion: cluster.kubernetesVersion,
    source: 'auto',
    emit: () => {},
  })

  try {
    const { ms, parts, lab } = await kubeadmByHand(
      cluster,
      { rootfs, layer, containerd, digest },
      join(root, 'byhand'),
    )

    note('kubeadm one after another', ms / 1000)
    for (const [name, value] of Object.entries(parts)) note(`  by hand: ${name}`, value / 1000)
    await lab.fleet.close()
  } finally {
    await removeLab('byhand', join(root, 'byhand'))
  }
}

await withScratch('up', async (scratch) => {
  for (let n = 0; n < 20; n++) note('--help', (await measure(['--help'])).ms)
  for (let round = 0; round < rounds; round++) {
    const withQuorate = () =>
      scratch.withCluster(renderClusterFile('bench'), (file) => quorateRound(file))
    const byHand = () => byHandRound(scratch)
    // Each one is first as often as the other, so that filled caches favour neither.
    for (const part of round % 2 === 0 ? [withQuorate, byHand] : [byHand, withQuorate]) await part()
  }
})

const figure = (key: string, name: string, unit: string, goal?: Figure['goal']): Figure => ({
  name,
  unit,
  values: values[key] ?? [],
  ...(goal ? { goal } : {}),
})

const ratios = (values['kubeadm one after another'] ?? []).map(
  (ms, i) => ms / (values.up?.[i] ?? Number.NaN),
)

report(
  'From nothing to a cluster whose claims hold: 3 control planes, 2 balancers, 2 workers',
  [
    figure('up', 'quorate up, including the machines, until all checks pass', 's', {
      at: 'most',
      value: 12,
    }),
    figure('kubeadm one after another', 'kubeadm init and join by hand', 's'),
    {
      name: 'quorate compared with kubeadm by hand',
      unit: 'times faster',
      values: ratios,
      goal: { at: 'least', value: 5 },
    },
    figure('down', 'quorate down', 's', { at: 'most', value: 3 }),
    figure('memory', 'memory of quorate', 'MiB', { at: 'most', value: 200 }),
    figure('--help', 'quorate --help', 'ms', { at: 'most', value: 150 }),
  ],
  { medianUpS: median(values.up ?? []) },
)
