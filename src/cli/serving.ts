import { once } from 'node:events'
import type { Snapshot } from '../model/snapshot.js'
import type { Watcher, WatchOptions } from '../operate/watch/watch.js'
import type { Context } from './context.js'

/**
 * Watches a cluster and runs a server until the signal aborts. Prints each of the watcher's
 * warnings when it appears and when it is resolved.
 */
export const watchAndServe = async (
  file: string | undefined,
  { signal, err, load }: Context,
  options: Omit<WatchOptions, 'signal'>,
  start: (watcher: Watcher, stopSignal: AbortSignal) => Promise<{ close(): Promise<void> }>,
): Promise<number> => {
  const { watchCluster } = await load.watch()
  const watcher = await watchCluster(file, { ...options, signal })
  const shutdown = new AbortController()
  let previous: readonly string[] = []

  const printChanges = ({ troubles: warnings }: Snapshot): void => {
    for (const text of warnings) if (!previous.includes(text)) err.write(`warning: ${text}\n`)
    for (const text of previous) if (!warnings.includes(text)) err.write(`resolved: ${text}\n`)
    previous = warnings
  }

  try {
    const server = await start(watcher, shutdown.signal)
    printChanges(watcher.current())
    watcher.listen(printChanges)
    if (!signal.aborted) await once(signal, 'abort')
    await server.close()

    return 130
  } finally {
    shutdown.abort()
    await watcher.close()
  }
}
