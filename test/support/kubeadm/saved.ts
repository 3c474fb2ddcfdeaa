import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { computeCacheKey } from '../../../src/bundle/cache-key.js'
import { runProcess } from '../../../src/machine/process.js'
import { buildWithKubeadm, waitForPods } from './build.js'
import type { Hosts } from './hosts.js'

/**
 * Copies the disks without containerd's state: a machine gets the images again when it boots, and
 * has no containers.
 */
const copyDisks = `set -e
rm -rf "$2.new"; mkdir -p "$2.new"; cd "$1"
cp -a --sparse=always --parents id id.pub keys machines/*/upper machines/*/data/kubelet machines/*/data/etcd machines/*/image.json machines/*/written "$2.new"
rm -rf "$2.new"/machines/*/upper/var/lib/cni
mv -T "$2.new" "$2"`

/**
 * Starts the cluster. If QUORATE_TEST_SAVED names a directory, the first call saves the disks there
 * and later calls boot a copy, which is faster while you work on a test. Delete the directory after
 * a change in this directory.
 */
export const startCluster = async (cluster: Hosts): Promise<void> => {
  const directory = process.env.QUORATE_TEST_SAVED
  if (!directory) return buildWithKubeadm(cluster)

  const savedDisks = join(
    directory,
    `${cluster.shape}-${cluster.release.version}-${computeCacheKey(cluster.habits)}`,
  )
  const copy = (from: string, to: string) =>
    runProcess(['sh', '-c', copyDisks, 'sh', from, to], { timeoutMs: 120_000 })

  if (existsSync(savedDisks)) {
    await copy(savedDisks, cluster.lab.paths.dir)
  } else {
    await buildWithKubeadm(cluster)
    await Promise.all(cluster.hosts.map(({ name }) => cluster.lab.powerOff(name)))
    await copy(cluster.lab.paths.dir, savedDisks)
  }

  const bootMs = Date.now()
  await cluster.boot()
  await waitForPods(cluster, bootMs)
}
