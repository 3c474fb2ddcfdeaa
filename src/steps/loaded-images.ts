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
const waitForContainerd = '! systemctl is-enabled -q containerd || systemctl start containerd'

/**
 * Gives a node the images of `quorate image load` in `folder`, before its kubelet starts. A failure
 * is only a warning, because it must not prevent the repair of the cluster.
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
    try {
      await fleet.machine(machine).sh(waitForContainerd, { timeoutMs: 120_000, allowFailure: true })
      await reconcileNode(
        nodeAccess({ cluster, fleet }, machine),
        directory,
        await readLoaded(directory),
        {
          signal,
          onProgress: ({ name, sizeBytes: total }, bytes) =>
            emit({
              type: 'step.progress',
              step: `images/load/${machine}`,
              machine,
              done: Math.min(bytes, total),
              total,
              unit: 'bytes',
              note: name,
            }),
        },
      )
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
