import { fallBackTo } from '../base/trace.js'
import { readLoadedImages } from '../image/loaded.js'
import { compareNodeImages, type NodeAccess, reconcileNodeImages } from '../image/on-node.js'
import type { Fleet } from '../machine/fleet.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import type { Cluster } from '../model/cluster.js'
import { describeErrorInFull } from '../model/error-text.js'
import { problem } from '../model/problem.js'
import { uploadDir } from './binaries.js'
import { readEvictionThreshold } from './eviction-threshold.js'
import type { StepWork } from './step.js'

/** What is needed to inspect and fill the containerd image store of a node. */
export const buildImageStoreAccess = (
  { cluster, fleet }: { cluster: Cluster; fleet: Fleet },
  machine: string,
): NodeAccess => ({
  machine: fleet.machine(machine),
  isLab: fleet.isLab,
  programs: `${uploadDir}/root/usr/local/bin`,
  getEvictionThreshold: async (directory) =>
    fleet.isLab
      ? 0
      : readEvictionThreshold(
          cluster,
          getMachineByName(cluster.machines, machine),
          fleet.machine(machine),
          directory,
        ),
})

/** Waits for containerd on a machine that has just booted, as it is about to lock its store. */
const waitForContainerdScript = '! systemctl is-enabled -q containerd || systemctl start containerd'

/**
 * Gives a node the images that `quorate image load` stored in `directory`, before its kubelet
 * starts. A failure is only a warning, because it must not prevent a cluster repair.
 */
export const buildLoadedImagesWork = (directory: string): StepWork => ({
  observe: async (ctx, machine) => {
    const difference = await readLoadedImages(directory)
      .then((loaded) => compareNodeImages(buildImageStoreAccess(ctx, machine), loaded))
      .catch(fallBackTo(undefined))
    if (!difference) return { state: 'todo', reason: 'its images are not known yet' }

    const reasons = [
      ...difference.missing.map(({ name }) => `${name} is missing`),
      ...difference.stale.map((name) => `${name} was removed`),
    ]

    return reasons.length === 0 ? { state: 'done' } : { state: 'todo', reason: reasons.join(', ') }
  },
  run: async ({ cluster, fleet, emit, signal }, machine) => {
    const onProgress = (image: { name: string; sizeBytes: number }, sentBytes: number): void =>
      emit({
        type: 'step.progress',
        step: `images/load/${machine}`,
        machine,
        done: Math.min(sentBytes, image.sizeBytes),
        total: image.sizeBytes,
        unit: 'bytes',
        note: image.name,
      })

    try {
      await fleet
        .machine(machine)
        .sh(waitForContainerdScript, { timeoutMs: 120_000, allowFailure: true })

      const access = buildImageStoreAccess({ cluster, fleet }, machine)
      const images = await readLoadedImages(directory)
      await reconcileNodeImages(access, directory, images, { signal, onProgress })
    } catch (error) {
      signal?.throwIfAborted()
      emit({
        type: 'warned',
        problem: problem(
          'images-differ-on-machine',
          { reason: describeErrorInFull(error) },
          { machine, severity: 'warning' },
        ),
      })
    }
  },
})
