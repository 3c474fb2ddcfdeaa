// Keeps track of what the running code is waiting for, so that a command can tell its user. Waits
// nest along the call chain, and nothing has to be passed down.

import { AsyncLocalStorage } from 'node:async_hooks'

export interface WaitOptions {
  /**
   * Completes "waiting for ...", and names the object: `Node w1 to become ready`. A function can
   * follow the state. Users see the text, so it must hold no secret.
   */
  waitsFor: string | (() => string)
  /** The time limit, counted from the start of the wait. */
  withinMs: number | (() => number)
}

interface Wait extends WaitOptions {
  startedMs: number
  inner: Set<Wait>
}

const openWaits = new AsyncLocalStorage<Set<Wait>>()

/** Names what `work` waits for. `work` has to enforce the time limit itself. */
export const whileWaiting = async <T>(options: WaitOptions, work: () => Promise<T>): Promise<T> => {
  const siblings = openWaits.getStore()
  if (!siblings) return work()

  const wait: Wait = { ...options, startedMs: performance.now(), inner: new Set() }
  siblings.add(wait)
  try {
    return await openWaits.run(wait.inner, work)
  } finally {
    siblings.delete(wait)
  }
}
