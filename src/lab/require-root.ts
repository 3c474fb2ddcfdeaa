import { isLinux } from '../base/architecture.js'
import { problemError } from '../model/problem.js'

/** Throws linux-required and root-required. */
export const requireRoot = (): void => {
  if (!isLinux()) throw problemError('linux-required', { what: 'a lab' })
  if (process.getuid?.() !== 0) throw problemError('root-required')
}
