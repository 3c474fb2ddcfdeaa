import { setMaxListeners } from 'node:events'

/**
 * Runs tasks in parallel. If one fails, aborts the others, waits for them to settle and throws the
 * first error, so that nothing keeps running in the background.
 */
export const runTaskGroup = async <T extends readonly Promise<unknown>[]>(
  parentSignal: AbortSignal | undefined,
  startTasks: (signal: AbortSignal) => T,
): Promise<{ -readonly [N in keyof T]: Awaited<T[N]> }> => {
  const controller = new AbortController()
  const signal = parentSignal
    ? AbortSignal.any([parentSignal, controller.signal])
    : controller.signal

  // Each promise may listen, so Node's warning about a listener leak does not apply.
  setMaxListeners(0, signal)
  const tasks = startTasks(signal)
  try {
    return await Promise.all(tasks)
  } catch (error) {
    controller.abort(error)
    await Promise.allSettled(tasks)
    throw error
  }
}
