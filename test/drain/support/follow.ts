import type { KubernetesClient, WatchEvent, WatchOptions } from '../../../src/client/kubernetes.js'

/**
 * Passes every change of a collection to `onEvent`, in order, until the signal aborts. Rejects if
 * the watch ends earlier, because a missed event could hide a failure.
 */
export const follow = async (
  client: KubernetesClient,
  path: string,
  options: WatchOptions & { signal: AbortSignal },
  onEvent: (event: WatchEvent) => unknown,
): Promise<void> => {
  try {
    for await (const event of client.watch(path, { ...options, deadlineMs: 60_000 })) {
      if (event.type !== 'BOOKMARK') await onEvent(event)
    }

    throw new Error(`the watch of ${path} has ended`)
  } catch (error) {
    if (!options.signal.aborted) throw error
  }
}
