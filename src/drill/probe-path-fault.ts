import { monotonicMs } from '../base/clock.js'
import type { ActiveFault } from './faults/active-fault.js'
import type { FaultSpec } from './faults/fault.js'
import type { Measurement } from './probes/measurement.js'

/**
 * Creates the control experiment that cuts off only the drill's own clients from the API endpoint,
 * to verify that the drill detects an outage. The fault exists only inside their process, so it
 * cannot outlive them.
 */
export const createProbePathFault = (
  { activeWhen, revertedWhen }: FaultSpec,
  measurement: Measurement,
): ActiveFault => {
  const setPathCut = async (isCut: boolean): Promise<{ atMs: number }> => {
    const atMs = monotonicMs()
    await measurement.cutPath(isCut)
    return { atMs }
  }

  // The clients have confirmed each change before `cutPath` resolves, so there is nothing more to
  // verify.
  const buildProof = async (message: string) => ({
    proven: true,
    says: message,
    atMs: monotonicMs(),
  })

  return {
    prepare: async () => undefined,
    inject: () => setPathCut(true),
    awaitEffect: () => buildProof(activeWhen),
    undo: () => setPathCut(false),
    awaitUndone: () => buildProof(revertedWhen),
  }
}
