// Provides the Debian packages that the load balancers of a lab install, as an offline apt
// repository.

import { join } from 'node:path'
import { runProcess } from '../machine/process.js'
import type { Emit } from '../model/event.js'
import { guestFile } from '../package.js'
import type { Packages } from '../virtual-ip/packages.js'
import { type Cache, openCache } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { withDownloadedPackages } from './debian-packages.js'
import { type ReportAmount, shownStep } from './progress.js'
import { asDiskFull } from './space.js'

const archiveName = 'packages.tar'

/** A name can list alternatives, separated by `|`. Labs use the last one. */
const getDebianNames = ({ names }: Packages): string[] =>
  names.map((name) => name.slice(name.lastIndexOf('|') + 1))

/** The name of the repository's directory in the cache. */
export const labPackagesLabel = (suite: string, packages: Packages): string =>
  `packages-${computeCacheKey(suite, getDebianNames(packages), process.arch)}`

/**
 * Returns an archive with an apt repository for lab machines, which have no network. It has the
 * packages with all their dependencies, so it suits a root file system of any age. It is downloaded
 * when a lab first needs it, and is not part of a bundle's digest. Throws as `withDebianSource`.
 */
export const ensureLabPackages = async (
  suite: string,
  packages: Packages,
  {
    emit,
    signal,
    cache = openCache(),
  }: { emit: Emit; signal?: AbortSignal | undefined; cache?: Cache },
): Promise<string> => {
  const options = signal ? { signal } : {}

  const buildRepository = async (outDir: string, reportProgress: ReportAmount): Promise<void> => {
    reportProgress(0, 2, 'stages', 'fetching packages')
    await withDownloadedPackages(suite, getDebianNames(packages), options, async (directory) => {
      reportProgress(1, 2, 'stages', 'listing packages')
      const argv = [
        'sh',
        '-c',
        guestFile('lab/pack-repository.sh'),
        'sh',
        directory,
        join(outDir, archiveName),
      ] as const

      await runProcess(argv, { name: 'pack-repository.sh', timeoutMs: 300_000, ...options })
    })
  }

  const produce = (reportProgress: ReportAmount) =>
    cache.produce(
      labPackagesLabel(suite, packages),
      (outDir) => buildRepository(outDir, reportProgress),
      options,
    )

  const directory = await shownStep(
    emit,
    'bundle/packages',
    'Debian packages for balancers',
    produce,
    signal,
  ).catch((error: unknown) => {
    throw asDiskFull(error, `the Debian packages in ${cache.root}`)
  })

  return join(directory, archiveName)
}
