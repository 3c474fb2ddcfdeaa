import { statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Problem, problem } from '../model/problem.js'

const deviceOf = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.dev

/** Where the file system of a path is mounted. The path need not exist. */
const mountOf = (path: string): string => {
  const [parent, device] = [dirname(path), deviceOf(path)]
  return parent !== path && (device === undefined || device === deviceOf(parent))
    ? mountOf(parent)
    : path
}

/**
 * A full disk or missing permissions on this computer are not defects. Undefined for other errors.
 */
export const ownDiskProblem = (thrown: unknown): Problem | undefined => {
  if (!(thrown instanceof Error)) return undefined

  const { code = '', path, syscall = 'write', message } = thrown as NodeJS.ErrnoException
  if (['ENOSPC', 'EDQUOT'].includes(code)) {
    const data = path
      ? { command: `${syscall} ${path}`, said: `the disk at ${mountOf(resolve(path))} is full` }
      : { command: syscall, said: message }
    return problem('disk-full', data, { machine: 'this computer' })
  }

  return path && ['EACCES', 'EPERM', 'EROFS'].includes(code)
    ? problem('file-access-failed', { file: path, reason: message })
    : undefined
}
