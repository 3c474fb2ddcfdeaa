import { once } from 'node:events'
import type { Snapshot } from '../model/snapshot.js'
import type { Watcher } from '../operate/watch/watch.js'
import type { Context } from './context.js'

/**
 * Watches a cluster and runs a server until the signal aborts. Prints each trouble of the watcher
 * when it begins and when it ends.
 */
export const serveWatched = async (
  file: string | undefined,
  { signal, err, load }: Context,
  { drift }: { drift: boolean },
  start: (watcher: Watcher, ended: AbortSignal) => Promise<{ close(): Promise<void> }>,
): Promise<number> => {
  const { watchCluster } = await load.watch()
  const watcher = await watchCluster(file, { signal, drift })
  const ended = new AbortController()
  let output: readonly string[] = []

  const say = ({ troubles }: Snapshot): void => {
    for (const text of troubles) if (!output.includes(text)) err.write(`warning: ${text}\n`)
    for (const text of output) if (!troubles.includes(text)) err.write(`resolved: ${text}\n`)
    output = troubles
  }

  try {
    const server = await start(watcher, ended.signal)
    say(watcher.current())
    watcher.listen(say)
    if (!signal.aborted) await once(signal, 'abort')
    await server.close()

    return 130
  } finally {
    ended.abort()
    await watcher.close()
  }
}
