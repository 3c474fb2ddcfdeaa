import { guestScript } from '../../../machine/guest-script.js'
import { faultDir, prepareUnitOf, unitOf } from './names.js'

const startTimer = (id: string, unit: string, afterMs: number): string =>
  guestScript('faults/undo/arm.sh', { dir: faultDir(id), unit, after_ms: Math.ceil(afterMs) })

/** Shell text that starts the timer of a fault. The timer reverts the fault after `afterMs`. */
export const armScript = (id: string, afterMs: number): string =>
  startTimer(id, unitOf(id), afterMs)

/** The same for the preparation of a fault. */
export const armPreparationScript = (id: string, afterMs: number): string =>
  startTimer(id, prepareUnitOf(id), afterMs)

/** Stops the timer of the preparation. If it has already fired, the revert continues. */
export const disarmPreparationScript = (id: string): string =>
  `systemctl stop ${prepareUnitOf(id)}.timer 2>/dev/null; true\n`

/** Removes the timers and the directory of a fault that is gone. */
export const forgetScript = (id: string): string =>
  guestScript('faults/undo/forget.sh', { dir: faultDir(id), unit: unitOf(id) })
