import { constants, setPriority } from 'node:os'
import { discardError } from '../../base/trace.js'

/**
 * Raises the priority of this process. Lab machines share the CPUs with the process that observes
 * them. Without a higher priority, it would observe everything late on a busy computer, and its
 * logins would be slow. Machines get normal priority again when they start (lab/container.ts).
 */
export const raisePriority = (): void => {
  try {
    setPriority(constants.priority.PRIORITY_HIGH)
  } catch (error) {
    // This requires root. Without it, observations may be late.
    discardError(error)
  }
}
