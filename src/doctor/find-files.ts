// Finds the file that a configuration refers to, as in an `include`, among the files given to
// doctor. Those are often copies, in other directories than on the host.

import { posix } from 'node:path'
import picomatch from 'picomatch'
import { memoizeByText } from '../base/memoize.js'
import type { SourceFile } from './analyzer.js'
import { InputLimitError, limits } from './limits.js'

/** Only `*`, `?` and `[...]` have a meaning, as in glob(3) and Python's fnmatch. */
const compileGlob = memoizeByText((pattern) => {
  if (pattern.split(/\*+/).length > limits.wildcards + 1) {
    throw new InputLimitError(`it has a pattern with more than ${limits.wildcards} wildcards`)
  }

  const options = { dot: true, nobrace: true, noextglob: true, nonegate: true, posix: true }
  return picomatch(pattern.replace(/[()|"]/g, '\\$&'), options)
}, 1000)

const isGlobPattern = (pattern: string): boolean => /[*?]|\[.+\]/.test(pattern)

export const matchesGlob = (pattern: string, name: string): boolean =>
  pattern === name || (isGlobPattern(pattern) && compileGlob(pattern)(name))

export const templateSuffix = /\.(j2|jinja2?|tpl|tmpl|template|erb)$/

const toReversedSegments = (path: string): string[] =>
  posix.normalize(path).replace(templateSuffix, '').split('/').reverse()

/** Treats `templates` and `files` as one directory, because Ansible and Chef use both. */
const normaliseRoleDirectory = (directory: string): string =>
  directory.replace(/(^|\/)templates$/, '$1files')

/** The distance in lines between two files embedded in the same outer file, or else Infinity. */
const getLineDistance = ({ origin: a }: SourceFile, { origin: b }: SourceFile): number =>
  a && b && a.path === b.path ? Math.abs(a.line - b.line) : Number.POSITIVE_INFINITY

/** Counts the matching segments at the end of two paths. */
const countCommonSegments = (pattern: readonly string[], path: readonly string[]): number => {
  const firstMismatch = pattern.findIndex(
    (name, i) => path[i] === undefined || !matchesGlob(name, path[i]),
  )
  return firstMismatch < 0 ? pattern.length : firstMismatch
}

// A file scores one point for each trailing path segment that matches.
const noMatchScore = 0
const exactMatchScore = Number.POSITIVE_INFINITY
/** For a file below the referring file's directory. Less than a segment, so it only breaks ties. */
const sameTreeBonus = 0.5

/**
 * Resolves a path from a configuration against the given files, never against the disk. Copies
 * rarely keep the full path, so the files with the longest common suffix win. A glob must also
 * match in its directory, and a file that matches only by name must be next to `from`.
 */
export const findFiles = (
  files: readonly SourceFile[],
  pattern: string,
  from: SourceFile,
): SourceFile[] => {
  const directory = posix.dirname(from.path)
  const resolvedSegments = toReversedSegments(
    posix.isAbsolute(pattern) ? pattern : posix.join(directory, pattern),
  )
  const patternSegments = toReversedSegments(pattern)
  const isGlob = isGlobPattern(patternSegments[0] ?? '')

  const getScore = (file: SourceFile): number => {
    const segments = toReversedSegments(file.path)
    const isExactMatch =
      segments.length === resolvedSegments.length &&
      countCommonSegments(resolvedSegments, segments) === resolvedSegments.length
    if (isExactMatch) return exactMatchScore

    const commonCount = file === from ? 0 : countCommonSegments(patternSegments, segments)
    if (commonCount === 0) return noMatchScore

    // Ansible gives a file its real path, and many components have a directory such as conf.d.
    const isElsewhere = commonCount < patternSegments.filter(Boolean).length
    if (isGlob && isElsewhere && file.origin?.isFromAnsible) return noMatchScore

    const matchesOnlyByName = commonCount === 1
    const isBeside =
      normaliseRoleDirectory(posix.dirname(file.path)) === normaliseRoleDirectory(directory) ||
      Number.isFinite(getLineDistance(file, from))
    if (matchesOnlyByName && (isGlob || !isBeside)) return noMatchScore

    return file.path.startsWith(`${directory}/`) ? commonCount + sameTreeBonus : commonCount
  }

  const scoredFiles = files.map((file) => ({ file, score: getScore(file) }))
  const bestScore = scoredFiles.reduce((max, { score }) => Math.max(max, score), noMatchScore)
  const matches = scoredFiles
    .filter(({ score }) => score > noMatchScore && score === bestScore)
    .map(({ file }) => file)

  // Several copies are ambiguous. Accept only the nearest one embedded in the same outer file.
  if (matches.length > 1 && !isGlobPattern(pattern)) {
    return matches
      .filter((file) => Number.isFinite(getLineDistance(file, from)))
      .sort((a, b) => getLineDistance(a, from) - getLineDistance(b, from))
      .slice(0, 1)
  }

  return matches.sort((a, b) => (a.path < b.path ? -1 : 1))
}

/** The directories above a path, the nearest first. */
export const listParentDirectories = (path: string): string[] => {
  const directory = posix.dirname(path)
  return directory === path ? [] : [directory, ...listParentDirectories(directory)]
}
