import { realClock } from '../base/clock.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { allBudgets, type Budget } from './budgets.js'
import type { Node } from './cordon.js'
import { isFinished, type Pod } from './pods.js'
import { type PinnedVolume, pinnedVolumes } from './volumes.js'

/** The objects that decide where pods can go. Finished pods are left out. */
export interface Workloads {
  nodes: readonly Node[]
  pods: readonly Pod[]
  volumes: readonly PinnedVolume[]
  budgets: readonly Budget[]
}

export const readWorkloads = (access: ApiAccess): Promise<Workloads> =>
  queryApiServer(access, async (client) => {
    const [nodes, pods, volumes, budgets] = await Promise.all([
      client.list<Node>('/api/v1/nodes'),
      client.list<Pod>('/api/v1/pods', {
        fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed',
      }),
      pinnedVolumes(client),
      allBudgets(client),
    ])

    return {
      nodes: nodes.items,
      pods: pods.items.filter((pod) => !isFinished(pod)),
      volumes,
      budgets,
    }
  })

const readings = new WeakMap<ApiAccess, { workloads: Promise<Workloads>; untilMs: number }>()

/**
 * Like `readWorkloads`, for a plan that asks about every node at once. Callers share a reading
 * while it lasts, and for as long again, so that a large cluster does not send all its pods once
 * for each node.
 */
export const recentWorkloads = async (access: ApiAccess): Promise<Workloads> => {
  const clock = access.clock ?? realClock
  const startedMs = clock.nowMs()
  const known = readings.get(access)
  if (known && startedMs < known.untilMs) return known.workloads

  const reading = { workloads: readWorkloads(access), untilMs: Number.POSITIVE_INFINITY }
  readings.set(access, reading)
  try {
    const workloads = await reading.workloads
    reading.untilMs = 2 * clock.nowMs() - startedMs
    return workloads
  } catch (error) {
    readings.delete(access)
    throw error
  }
}
