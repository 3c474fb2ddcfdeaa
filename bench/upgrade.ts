import { join } from 'node:path'
import { ensureBundle } from '../src/bundle/ensure.js'
import { loadCluster } from '../src/config/load.js'
import { knownVersions } from '../src/config/versions.js'
import { type Lab, openLab } from '../src/lab/lab.js'
import { removeLab } from '../src/lab/remove.js'
import type { Cluster } from '../src/model/cluster.js'
import type { Event } from '../src/model/event.js'
import { getStateRoot } from '../src/operate/state/state.js'
import { writeDuring } from './support/api-client.js'
import { buildUpgradeBundles } from './support/bundles.js'
import { collect, report, toFigures } from './support/figures.js'
import { kubeadmByHand } from './support/kubeadm-by-hand.js'
import { upgradeByHand } from './support/kubeadm-upgrade.js'
import {
  compilePrevious,
  previousRelease,
  type RunQuorate,
  runCurrent,
} from './support/releases.js'
import { type Scratch, withScratch } from './support/scratch.js'
import { selectCases } from './support/settings.js'

// An upgrade of the default lab to the next minor version, under the same client: with this version
// of quorate, with the previous release, and with kubeadm by hand.
//   QUORATE_BENCH_ONLY=current,previous,kubeadm   only these
const [from = '', to = ''] = knownVersions.slice(-2)
const name = 'upgrade'

const { values, note } = collect()

const createClusterFile = async (run: RunQuorate): Promise<{ text: string; cluster: Cluster }> => {
  const { out } = await run('init', '--name', name)
  const text = out.replace(/kubernetesVersion: .*/, `kubernetesVersion: ${from}`)
  const { cluster } = loadCluster(text, `${name}.yaml`)
  if (!cluster) throw new Error('the file does not load')

  return { text, cluster }
}

const measureUpgrade = async (
  title: string,
  cluster: Cluster,
  { fleet }: Lab,
  work: () => Promise<unknown>,
): Promise<void> => {
  try {
    const { seconds, requests, failed } = await writeDuring(cluster, fleet, work)
    note(title, seconds)
    note(`${title}: requests`, requests)
    note(`${title}: failed requests`, failed)
  } finally {
    await fleet.close()
  }
}

/** Shows on stderr where the time has gone. */
const showSlowSteps = (output: string): void => {
  for (const line of output.trim().split('\n')) {
    const event = JSON.parse(line) as Event
    if (event.type === 'step.done' && event.ms >= 1000) {
      console.error(`${event.at} ${event.step}: ${(event.ms / 1000).toFixed(1)} s`)
    }
  }
}

const withQuorate = async (scratch: Scratch, title: string, run: RunQuorate): Promise<void> => {
  const { text, cluster } = await createClusterFile(run)
  await run('bundle', 'build', to, '--source', 'modules')

  await scratch.withCluster(text, async (file) => {
    await run('up', file, '--source', 'modules')
    await measureUpgrade(title, cluster, openLab(cluster, getStateRoot()), async () =>
      showSlowSteps((await run('upgrade', file, '--to', to, '-o', 'events')).out),
    )
  })
}

const withKubeadm = async ({ root }: Scratch): Promise<void> => {
  const getBundle = (kubernetesVersion: string) =>
    ensureBundle({ kubernetesVersion, source: 'auto', emit: () => {} })
  const { cluster } = await createClusterFile(runCurrent)
  const next = await getBundle(to)
  const state = join(root, 'kubeadm')

  try {
    const { lab } = await kubeadmByHand(cluster, await getBundle(from), state)
    await measureUpgrade('kubeadm by hand', cluster, lab, () =>
      upgradeByHand(cluster, lab.fleet, next),
    )
  } finally {
    await removeLab(name, state)
  }
}

await withScratch(name, async (scratch) => {
  const cases = selectCases(['current', 'previous', 'kubeadm'])
  await buildUpgradeBundles()

  if (cases.includes('kubeadm')) await withKubeadm(scratch)
  if (cases.includes('current')) await withQuorate(scratch, 'quorate', runCurrent)
  if (cases.includes('previous')) {
    await withQuorate(scratch, `quorate ${previousRelease.version}`, compilePrevious(scratch.root))
  }
})

report(`An upgrade from ${from} to ${to}`, toFigures(values, {}), { firstColumn: 'Installer' })
