import { guestScript } from '../../../machine/guest-script.js'
import { faultDir, prepareUnitOf, unitOf } from './names.js'

const renderTimerScript = (id: string, unit: string, afterMs: number): string =>
  guestScript('faults/undo/arm.sh', { dir: faultDir(id), unit, after_ms: Math.ceil(afterMs) })

/** A script that starts the systemd timer that reverts a fault after `afterMs`. */
export const armScript = (id: string, afterMs: number): string =>
  renderTimerScript(id, unitOf(id), afterMs)

/** A script that starts the timer that reverts a fault's preparation after `afterMs`. */
export const armPreparationScript = (id: string, afterMs: number): string =>
  renderTimerScript(id, prepareUnitOf(id), afterMs)

/** A script that stops the preparation timer. If it has already fired, the revert continues. */
export const disarmPreparationScript = (id: string): string =>
  `systemctl stop ${prepareUnitOf(id)}.timer 2>/dev/null; true\n`

/** A script that removes the timers and the directory of a reverted fault. */
export const forgetScript = (id: string): string =>
  guestScript('faults/undo/forget.sh', { dir: faultDir(id), unit: unitOf(id) })
