import { join } from 'node:path'
import { runProcess } from '../machine/process.js'
import type { Emit } from '../model/event.js'
import { guestFile } from '../package.js'
import type { Packages } from '../virtual-ip/packages.js'
import { type Cache, openCache } from './cache.js'
import { withDownloaded } from './debian-packages.js'
import { keyOf } from './digest.js'
import { type Amount, shownStep } from './progress.js'
import { asDiskFull } from './space.js'

const archiveName = 'packages.tar'

const namesInDebian = ({ names }: Packages): string[] =>
  names.map((name) => name.slice(name.lastIndexOf('|') + 1))

/** Label in the cache. */
export const labPackagesLabel = (suite: string, packages: Packages): string =>
  `packages-${keyOf(suite, namesInDebian(packages), process.arch)}`

/**
 * Returns an archive with a repository for apt, for lab machines, which have no network. It has the
 * packages with all their dependencies, so it suits a root file system of any age. It is downloaded
 * when a lab first needs it, and is no part of a bundle's digest. Throws as `withDebianSource`.
 */
export const labPackages = async (
  suite: string,
  packages: Packages,
  {
    emit,
    signal,
    cache = openCache(),
  }: { emit: Emit; signal?: AbortSignal | undefined; cache?: Cache },
): Promise<string> => {
  const options = signal ? { signal } : {}

  const make = async (out: string, amount: Amount): Promise<void> => {
    amount(0, 2, 'stages', 'fetching packages')
    await withDownloaded(suite, namesInDebian(packages), options, async (directory) => {
      amount(1, 2, 'stages', 'listing packages')
      const argv = [
        'sh',
        '-c',
        guestFile('lab/pack-repository.sh'),
        'sh',
        directory,
        join(out, archiveName),
      ] as const

      await runProcess(argv, { timeoutMs: 300_000, ...options })
    })
  }

  const work = (amount: Amount) =>
    cache.produce(labPackagesLabel(suite, packages), (out) => make(out, amount), options)

  const directory = await shownStep(
    emit,
    'bundle/packages',
    'Debian packages for balancers',
    work,
    signal,
  ).catch((error: unknown) => {
    throw asDiskFull(error, `the Debian packages in ${cache.root}`)
  })

  return join(directory, archiveName)
}
