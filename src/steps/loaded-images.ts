import { fallBackTo } from '../base/trace.js'
import { readLoaded } from '../image/loaded.js'
import { compareNode, type NodeAccess, reconcileNode } from '../image/on-node.js'
import type { Fleet } from '../machine/fleet.js'
import { pick } from '../machine/ssh-fleet.js'
import type { Cluster } from '../model/cluster.js'
import { errorText } from '../model/error-text.js'
import { problem } from '../model/problem.js'
import { evictionBytes } from './eviction.js'
import { uploadDir } from './programs.js'
import type { StepWork } from './step.js'

/** What is needed to inspect and fill the containerd image store of a node. */
export const nodeAccess = (
  { cluster, fleet }: { cluster: Cluster; fleet: Fleet },
  machine: string,
): NodeAccess => ({
  machine: fleet.machine(machine),
  isLab: fleet.isLab,
  programs: `${uploadDir}/root/usr/local/bin`,
  evictsBelow: async (directory) =>
    fleet.isLab
      ? 0
      : evictionBytes(cluster, pick(cluster.machines, machine), fleet.machine(machine), directory),
})

/** On a machine that has just booted, containerd is about to lock its store. */
const waitForContainerdScript = '! systemctl is-enabled -q containerd || systemctl start containerd'

/**
 * Gives a node the images that `quorate image load` stored in `directory`, before its kubelet
 * starts. A failure is only a warning, because it must not prevent a cluster repair.
 */
export const loadedImagesWork = (directory: string): StepWork => ({
  observe: async (ctx, machine) => {
    const difference = await readLoaded(directory)
      .then((loaded) => compareNode(nodeAccess(ctx, machine), loaded))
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

      const access = nodeAccess({ cluster, fleet }, machine)
      const images = await readLoaded(directory)
      await reconcileNode(access, directory, images, { signal, onProgress })
    } catch (error) {
      signal?.throwIfAborted()
      emit({
        type: 'warned',
        problem: problem(
          'images-differ-on-machine',
          { reason: errorText(error) },
          { machine, severity: 'warning' },
        ),
      })
    }
  },
})
