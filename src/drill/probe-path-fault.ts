import { monotonicMs } from '../base/clock.js'
import type { ActiveFault } from './faults/active-fault.js'
import type { FaultSpec } from './faults/fault.js'
import type { Measurement } from './probes/measurement.js'

/**
 * The control that cuts only the clients of the drill from the endpoint. It lives in their process,
 * so it ends with them.
 */
export const probePathFault = (
  { inForceWhen, goneWhen }: FaultSpec,
  measurement: Measurement,
): ActiveFault => {
  const set = async (isCut: boolean): Promise<{ atMs: number }> => {
    const atMs = monotonicMs()
    await measurement.cutPath(isCut)
    return { atMs }
  }

  // The clients have confirmed each change before `cutPath` resolves.
  const confirmed = async (says: string) => ({ proven: true, says, atMs: monotonicMs() })
  return {
    prepare: async () => undefined,
    inject: () => set(true),
    awaitEffect: () => confirmed(inForceWhen),
    undo: () => set(false),
    awaitUndone: () => confirmed(goneWhen),
  }
}
