import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheRoot, openCache } from '../../src/bundle/cache.js'
import { computeCacheKey } from '../../src/bundle/cache-key.js'
import { withParentDeathSignal } from '../../src/bundle/parent-death-signal.js'
import { runProcess } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'

/**
 * What tests create once and keep between runs. It is apart from the bundle, so that `quorate
 * bundle prune` leaves it alone.
 */
export const testCache = openCache(join(cacheRoot(), 'tests'))

/** Installs Debian packages on this computer if they are missing. */
export const installPackages = async (...packages: string[]): Promise<void> => {
  await runProcess([packageFile('scripts/install-packages'), ...packages], { timeoutMs: 900_000 })
}

/**
 * Directory with the OCI archives that a script assembles with test/support/image-functions.sh. The first
 * call on a computer runs it.
 */
export const assembledImages = (script: string, ...args: string[]): Promise<string> => {
  const texts = [script, 'test/support/image-functions.sh'].map((path) =>
    readFileSync(packageFile(path), 'utf8'),
  )

  return testCache.produce(`images-${computeCacheKey(texts, args, process.arch)}`, async (out) => {
    await installPackages('mmdebstrap', 'debian-archive-keyring', 'umoci')
    await runProcess(
      withParentDeathSignal([packageFile(script), out, ...args], { inOwnNamespaces: true }),
      {
        timeoutMs: 900_000,
      },
    )
  })
}

/** Paths of the OCI archives of nginx and PostgreSQL. */
export const imageArchives = async (): Promise<{ nginx: string; postgres: string }> => {
  const dir = await assembledImages('test/support/shop/make-images.sh')
  return { nginx: join(dir, 'nginx.tar'), postgres: join(dir, 'postgres.tar') }
}
