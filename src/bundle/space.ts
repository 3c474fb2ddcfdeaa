import { mkdir, statfs } from 'node:fs/promises'
import { toMebibytes } from '../base/quantity.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'

/**
 * Disk space for a build with an empty cache: binaries 0.9 GB, images 0.6, their unpacked store
 * 1.1, root file system 0.4, plus temporary files.
 */
export const coldBuildBytes = 5 * 1024 ** 3

/**
 * Throws cache-disk-full before any work starts if the disk of a directory has less than
 * `neededBytes` free.
 */
export const requireSpace = async (dir: string, neededBytes: number): Promise<void> => {
  await mkdir(dir, { recursive: true })
  const { bavail, bsize } = await statfs(dir)
  const freeBytes = bavail * bsize
  if (freeBytes < neededBytes) {
    throw problemError('cache-disk-full', {
      where: `the bundle in ${dir} (${toMebibytes(freeBytes)} MiB free, ${toMebibytes(neededBytes)} MiB needed)`,
    })
  }
}

/**
 * Converts the errors of a full disk, from system calls and from commands, to cache-disk-full.
 * Returns other errors unchanged.
 */
export const asDiskFull = (error: unknown, location: string): unknown => {
  const code = (error as NodeJS.ErrnoException | undefined)?.code
  const output = error instanceof ProblemError ? JSON.stringify(error.problem.data) : ''
  const isDiskFull =
    code === 'ENOSPC' ||
    code === 'EDQUOT' ||
    /no space left on device|disk quota exceeded/i.test(output)

  const isConverted =
    error instanceof ProblemError && error.problem.code === problemCodes['cache-disk-full']
  if (!isDiskFull || isConverted) return error

  return problemError('cache-disk-full', { where: location }, { cause: error })
}
