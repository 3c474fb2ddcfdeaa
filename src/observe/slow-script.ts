import type { Machine, RunOptions } from '../machine/machine.js'

const extraTimeoutMs = 8000

type Target = Pick<Machine, 'sh'>

const pendingProbes = new WeakMap<Target, { options: RunOptions; result: Promise<unknown> }>()

/** Runs an empty script. Parallel calls with the same limits share it. */
const probe = (target: Target, options: RunOptions): Promise<unknown> => {
  const pending = pendingProbes.get(target)
  const hasSameLimits =
    pending?.options.signal === options.signal && pending?.options.timeoutMs === options.timeoutMs
  if (pending && hasSameLimits) return pending.result

  const result = target.sh('# answers?\n', options).finally(() => pendingProbes.delete(target))
  pendingProbes.set(target, { options, result })
  return result
}

/**
 * Extends the timeout of scripts that read logs or run configuration validators. An empty script
 * goes first, so that a machine that is off still fails within the timeout of the call.
 */
export const allowSlowScripts = (target: Target): Target => ({
  sh: async (script, options = {}) => {
    await probe(target, options)
    return target.sh(script, { ...options, timeoutMs: (options.timeoutMs ?? 0) + extraTimeoutMs })
  },
})
