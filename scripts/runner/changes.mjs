import { execFileSync } from 'node:child_process'

/**
 * The files of the clone in `root` that differ from the last commit that HEAD shares with `commit`,
 * whether committed, edited, new or deleted. A file that has moved is listed with both paths.
 * @type {(root: string, commit: string) => string[]}
 */
export const listChangedFiles = (root, commit) => {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' })

  let base
  try {
    base = git('merge-base', '--end-of-options', commit, 'HEAD').trim()
  } catch (cause) {
    const reason = cause.stderr?.trim() || cause.message
    throw new Error(`cannot compare with ${commit} (${reason}). Name a commit, such as HEAD~1`, {
      cause,
    })
  }

  const changed = git('diff', '-z', '--name-only', '--no-renames', base, '--')
  const untracked = git('ls-files', '-z', '--others', '--exclude-standard')
  return `${changed}${untracked}`.split('\0').filter(Boolean).sort()
}
