import { posix } from 'node:path'
import type { SourceFile } from './analyzer.js'

/** Matches one name against `*` and `?`, without the backtracking of a regular expression. */
const matchesGlob = (pattern: string, name: string): boolean => {
  let patternIndex = 0
  let nameIndex = 0
  let lastStarIndex = -1
  let resumeIndex = 0
  while (nameIndex < name.length) {
    if (pattern[patternIndex] === '*') {
      lastStarIndex = patternIndex++
      resumeIndex = nameIndex
    } else if (pattern[patternIndex] === '?' || pattern[patternIndex] === name[nameIndex]) {
      patternIndex++
      nameIndex++
    } else if (lastStarIndex < 0) {
      return false
    } else {
      // Let the last `*` consume one more character.
      patternIndex = lastStarIndex + 1
      nameIndex = ++resumeIndex
    }
  }

  return [...pattern.slice(patternIndex)].every((character) => character === '*')
}

export const templateSuffix = /\.(j2|jinja2?|tpl|tmpl|template|erb)$/

const toReversedSegments = (path: string): string[] =>
  posix.normalize(path).replace(templateSuffix, '').split('/').reverse()

/** Ansible and Chef split a component's files between `templates` and `files`. */
const normaliseRoleDirectory = (directory: string): string =>
  directory.replace(/(^|\/)templates$/, '$1files')

/** How many lines apart two parts of one file begin. */
const getLineDistance = ({ origin: a }: SourceFile, { origin: b }: SourceFile): number =>
  a && b && a.path === b.path ? Math.abs(a.line - b.line) : Number.POSITIVE_INFINITY

/** Counts the matching segments at the end of two paths. */
const countCommonSegments = (pattern: readonly string[], path: readonly string[]): number => {
  const firstMismatch = pattern.findIndex(
    (name, i) => path[i] === undefined || !matchesGlob(name, path[i]),
  )
  return firstMismatch < 0 ? pattern.length : firstMismatch
}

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
  const isPattern = /[*?]/.test(patternSegments[0] ?? '')

  const scoredFiles = files.map((file) => {
    const segments = toReversedSegments(file.path)
    if (
      segments.length === resolvedSegments.length &&
      countCommonSegments(resolvedSegments, segments) === resolvedSegments.length
    ) {
      return { file, score: Number.POSITIVE_INFINITY }
    }

    const commonCount = file === from ? 0 : countCommonSegments(patternSegments, segments)
    const isBeside =
      normaliseRoleDirectory(posix.dirname(file.path)) === normaliseRoleDirectory(directory) ||
      Number.isFinite(getLineDistance(file, from))
    if (commonCount === 1 && (isPattern || !isBeside)) return { file, score: 0 }

    return {
      file,
      score:
        commonCount === 0 ? 0 : commonCount + (file.path.startsWith(`${directory}/`) ? 0.5 : 0),
    }
  })

  const bestScore = scoredFiles.reduce((max, { score }) => Math.max(max, score), 0)
  const matches = scoredFiles
    .filter(({ score }) => score > 0 && score === bestScore)
    .map(({ file }) => file)

  // Several copies are ambiguous. Accept only the nearest one embedded in the same script or page.
  if (matches.length > 1 && !/[*?]/.test(pattern)) {
    return matches
      .filter((file) => Number.isFinite(getLineDistance(file, from)))
      .sort((a, b) => getLineDistance(a, from) - getLineDistance(b, from))
      .slice(0, 1)
  }

  return matches.sort((a, b) => (a.path < b.path ? -1 : 1))
}
