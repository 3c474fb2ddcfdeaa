// The process that serves a lab's registry mirror. It runs in the lab's network namespace, so it
// cannot connect to anything outside. File descriptor 3 is the computer's own network namespace, in
// which it starts skopeo.

import { imageCacheDirectory, imageRetentionMs, pruneImageCache } from '../image/cache.js'
import { openPuller } from '../image/pull.js'
import { createImageServer } from '../image/server.js'
import { labPaths } from './paths.js'

const [address = '', port = '', stateRoot = ''] = process.argv.slice(2)

const log = (line: string): void => {
  process.stdout.write(`${new Date().toISOString()} ${line}\n`)
}

const cache = imageCacheDirectory()

await pruneImageCache(cache, imageRetentionMs).catch((error: Error) =>
  log(`the cache was not pruned: ${error.message}`),
)

const pull = openPuller({
  directory: cache,
  prefix: ['nsenter', `--net=/proc/${process.pid}/fd/3`, '--'],
  allowed: process.env.QUORATE_REGISTRIES,
  onOffline: (name, reason) => log(`${name} comes from the cache: ${reason}`),
})

createImageServer({
  cache,
  pull,
  getLoadedDirectory: (lab) => labPaths(stateRoot, lab).images,
  log,
}).listen(Number(port), address)
