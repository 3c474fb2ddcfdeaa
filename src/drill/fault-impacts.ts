import { predictImpact } from '../impact/predict.js'
import { type ObjectLister, readClusterObjects, type UnreadResource } from '../impact/read.js'
import type { Impact } from '../impact/report.js'
import type { DrillPlan } from './plan-drill.js'

/** One set of machines that the drill may take away. */
export interface PlannedLoss {
  machines: string[]
  /** The ids of the faults that can choose it. */
  faults: string[]
  /** Absent if nodes or pods could not be read. */
  impact?: Impact | undefined
}

export interface FaultImpacts {
  losses: PlannedLoss[]
  unread: UnreadResource[]
}

/** Predicts what goes down with each loss of machines in a plan. Undefined if it has none. */
export const predictFaultImpacts = async (
  { steps }: DrillPlan,
  client: ObjectLister,
  signal: AbortSignal,
): Promise<FaultImpacts | undefined> => {
  if (!steps.some(({ allowedVictims }) => allowedVictims)) return undefined

  const { objects, unread } = await readClusterObjects(client, { signal })
  const losses = new Map<string, PlannedLoss>()

  for (const { spec, allowedVictims = [] } of steps) {
    for (const machines of allowedVictims) {
      const loss = losses.get(machines.join()) ?? {
        machines,
        faults: [],
        impact: predictImpact(objects, machines),
      }
      losses.set(machines.join(), { ...loss, faults: [...new Set([...loss.faults, spec.id])] })
    }
  }

  return { losses: [...losses.values()], unread }
}
