import type { Machine } from '../machine/machine.js'

const extraTimeoutMs = 8000

/**
 * Extends the timeout of scripts that read logs or run configuration validators. An empty script
 * goes first, so that a machine that is off still fails within the timeout of the call.
 */
export const allowSlowScripts = (target: Pick<Machine, 'sh'>): Pick<Machine, 'sh'> => ({
  sh: async (script, options = {}) => {
    await target.sh('# answers?\n', options)
    return target.sh(script, { ...options, timeoutMs: (options.timeoutMs ?? 0) + extraTimeoutMs })
  },
})
