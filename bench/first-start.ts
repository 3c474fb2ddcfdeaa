import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { ensureBundle } from '../src/bundle/ensure.js'
import { defaults } from '../src/config/defaults.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import { buildReleaseMirror } from '../test/bundle/support/mirror.js'
import { startReleaseServer } from '../test/bundle/support/release-server.js'
import { measure } from './support/command.js'
import { collect, report, toFigures } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// The first cluster on a computer with an empty cache and a fast network. A mirror on loopback
// serves the binaries as releases.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)

const bundleOptions = {
  kubernetesVersion: defaults.kubernetesVersion,
  source: 'auto',
  emit: () => undefined,
} as const

const { values, note } = collect()

await withScratch('first-start', async ({ root, withCluster }) => {
  const { files, pinsDir } = await buildReleaseMirror([await ensureBundle(bundleOptions)], root, {
    isCompressed: true,
  })
  const server = await startReleaseServer(files)
  const cache = join(root, 'cache')

  Object.assign(process.env, { QUORATE_RELEASES_URL: server.url, QUORATE_CACHE: cache })
  try {
    for (let round = 0; round < rounds; round++) {
      const startedMs = performance.now()
      await ensureBundle({ ...bundleOptions, pinsDir })
      note('bundle from releases', (performance.now() - startedMs) / 1000)

      await withCluster(
        renderInitialClusterFile({
          name: 'bench',
          controlPlanes: 3,
          workers: 2,
          balancers: 2,
          zones: 3,
        }),
        async (file) => {
          await measure(['up', file])
          note('bundle and cluster, until all checks pass', (performance.now() - startedMs) / 1000)
        },
      )

      await rm(cache, { recursive: true })
    }
  } finally {
    await server.close()
  }
})

report('The first cluster on a computer', toFigures(values, {}))
