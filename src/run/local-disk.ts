import { statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Problem, problem } from '../model/problem.js'

const getDeviceId = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.dev

/** Where the file system of a path is mounted. The path need not exist. */
const findMountPoint = (path: string): string => {
  const parent = dirname(path)
  const device = getDeviceId(path)
  if (parent === path) return path

  const isMountPoint = device !== undefined && device !== getDeviceId(parent)
  return isMountPoint ? path : findMountPoint(parent)
}

/**
 * Converts a local full-disk or permission error to a problem, so that it is not reported as a bug
 * in quorate. Undefined for other errors.
 */
export const toLocalDiskProblem = (error: unknown): Problem | undefined => {
  if (!(error instanceof Error)) return undefined

  const { code = '', path, syscall = 'write', message } = error as NodeJS.ErrnoException
  if (['ENOSPC', 'EDQUOT'].includes(code)) {
    const data = path
      ? {
          command: `${syscall} ${path}`,
          said: `the disk at ${findMountPoint(resolve(path))} is full`,
        }
      : { command: syscall, said: message }
    return problem('disk-full', data, { machine: 'this computer' })
  }

  if (path && ['EACCES', 'EPERM', 'EROFS'].includes(code)) {
    return problem('file-access-failed', { file: path, reason: message })
  }

  return undefined
}
