// Connects the released volumes to `status`, `set-aside` and the removal of machines.

import { describeError } from '../../../base/describe-error.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Machine } from '../../../machine/machine.js'
import { nodes } from '../../../model/cluster.js'
import { toMachineName } from '../../../model/host-names.js'
import type { Observed } from '../../../model/observed.js'
import { getQueueDelayMs } from '../../../observe/cluster-facts.js'
import type { StepContext } from '../../../steps/context.js'
import type { LeavingMachines } from '../../../steps/leave.js'
import type { StepWork } from '../../../steps/step.js'
import { localStorage } from '../render/local-storage.js'
import { isProvisioned, readStorage, volumesPath } from '../steps/local-volumes.js'
import { findReleasedVolumeLosses, listReleasedVolumes } from '../steps/released-volumes.js'

type VolumeList = Awaited<ReturnType<typeof listReleasedVolumes>>

const describeApiFailure = (error: unknown): VolumeList => ({
  volumes: [],
  unknown: [{ machine: 'the API', reason: describeError(error) }],
})

const requireResponse = async (ctx: StepContext, deadlineMs: number) => {
  const client = await ctx.api(deadlineMs)
  if (!client) throw new Error('no API server responds, so released volumes are unknown')
  return client
}

/** For `set-aside`, which must also work without an API. */
export const searchReleasedVolumes = async (ctx: StepContext): Promise<VolumeList> => {
  const list = await listReleasedVolumes(ctx, {
    machines: nodes(ctx.cluster).map(({ name }) => name),
    getMachine: (name) => ctx.fleet.machine(name),
    readStorage: async () => readStorage(await requireResponse(ctx, 5000), { deadlineMs: 30_000 }),
    measuringSeconds: 60,
  }).catch((error: unknown) =>
    localStorage.isOn(ctx.cluster) ? describeApiFailure(error) : { volumes: [], unknown: [] },
  )

  ctx.signal?.throwIfAborted()
  return list
}

/**
 * For `status`: asks only machines that have just responded, and only briefly. The volumes outlive
 * the add-on. Without an API, `status` has worse to report.
 */
export const queryReleasedVolumes = async (
  ctx: StepContext,
  observed: Observed,
): Promise<VolumeList> => {
  const timeoutMs = 4000 + getQueueDelayMs(observed)
  const call = { deadlineMs: 3000 }
  const client = observed.apiServers.some(({ ready }) => ready) ? await ctx.api(1500) : undefined
  if (!client) return { volumes: [], unknown: [] }

  const search = async (): Promise<VolumeList> => {
    const mayHaveVolumes =
      localStorage.isOn(ctx.cluster) ||
      (await client.list(volumesPath, { ...call, metadataOnly: true })).items.some(isProvisioned)
    if (!mayHaveVolumes) return { volumes: [], unknown: [] }

    return listReleasedVolumes(ctx, {
      machines: observed.machines
        .filter(({ reachable }) => reachable)
        .map(({ machine }) => machine),
      getMachine: (name) => ({
        sh: (script) => ctx.fleet.machine(name).sh(script, { timeoutMs }),
      }),
      readStorage: () => readStorage(client, call),
      measuringSeconds: 2,
    })
  }

  return search().catch(describeApiFailure)
}

/**
 * Adds the released volumes of a leaving machine to the losses of the plan. A claim that is released
 * by the drain itself does not count, because its owner has deleted it for this removal.
 */
export const withReleasedVolumeLosses = (work: StepWork, leaving: LeavingMachines): StepWork => ({
  ...work,
  observe: async (ctx, name) => {
    const status = await work.observe(ctx, name)
    if (status.state === 'blocked' || !(await ctx.api(1500))) return status

    const findMachine = async (): Promise<Machine | undefined> =>
      (await leaving.responds(name)) && (await leaving.hasClusterParts(name))
        ? leaving.fleet.machine(name)
        : undefined

    const losses = await queryApiServer(ctx, (client) =>
      findReleasedVolumeLosses(client, toMachineName(name), findMachine),
    )
    if (losses.length === 0) return status

    const allLosses = [...(status.losses ?? []), ...losses]
    return { reason: 'it has released volumes', ...status, state: 'todo', losses: allLosses }
  },
})
