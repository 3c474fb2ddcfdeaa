import { guestScript } from '../../../machine/guest-script.js'
import { getFaultDir, getPreparationUndoUnit, getUndoUnit } from './names.js'

const renderTimerScript = (id: string, unit: string, afterMs: number): string =>
  guestScript('faults/undo/arm.sh', { dir: getFaultDir(id), unit, after_ms: Math.ceil(afterMs) })

/** A script that starts the systemd timer that reverts a fault after `afterMs`. */
export const renderArmScript = (id: string, afterMs: number): string =>
  renderTimerScript(id, getUndoUnit(id), afterMs)

/** A script that starts the timer that reverts a fault's preparation after `afterMs`. */
export const renderArmPreparationScript = (id: string, afterMs: number): string =>
  renderTimerScript(id, getPreparationUndoUnit(id), afterMs)

/** A script that stops the preparation timer. If it has already fired, the revert continues. */
export const renderDisarmPreparationScript = (id: string): string =>
  `systemctl stop ${getPreparationUndoUnit(id)}.timer 2>/dev/null; true\n`

/** A script that removes the timers and the directory of a reverted fault. */
export const renderFaultCleanupScript = (id: string): string =>
  guestScript('faults/undo/forget.sh', { dir: getFaultDir(id), unit: getUndoUnit(id) })
