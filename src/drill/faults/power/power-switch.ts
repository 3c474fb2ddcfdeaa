import type { Emit } from '../../../model/event.js'

/**
 * Turns machines off and on. A call that resolves proves nothing: the drill watches the machine. An
 * error's message completes "the command ...", and holds no secret.
 */
export interface PowerSwitch {
  turnOff(machine: string, signal: AbortSignal): Promise<void>
  turnOn(machine: string): Promise<void>
  /** How long a machine may keep running after `turnOff`. */
  offWithinMs: number
}

/** A server can test its memory for many minutes before it boots. */
export const bootTimeoutMs = 900_000

/** Asks the operator, who may have to walk to the machine and so needs to press no key. */
export const createManualSwitch = (emit: Emit): PowerSwitch => {
  const ask = async (text: string): Promise<void> => emit({ type: 'note', level: 'warning', text })

  return {
    turnOff: (machine) => ask(`Cut the power of ${machine} now. The drill notices it by itself.`),
    turnOn: (machine) => ask(`Turn ${machine} on again now.`),
    offWithinMs: 600_000,
  }
}
