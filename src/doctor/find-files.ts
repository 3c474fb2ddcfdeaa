import { posix } from 'node:path'
import type { SourceFile } from './program.js'

/** Matches one name against `*` and `?`, without the backtracking of a regular expression. */
const fits = (pattern: string, name: string): boolean => {
  let [p, n, star, resume] = [0, 0, -1, 0]
  while (n < name.length) {
    if (pattern[p] === '*') [star, resume] = [p++, n]
    else if (pattern[p] === '?' || pattern[p] === name[n]) [p, n] = [p + 1, n + 1]
    else if (star < 0) return false
    else [p, n] = [star + 1, ++resume]
  }

  return [...pattern.slice(p)].every((character) => character === '*')
}

export const templateEnding = /\.(j2|jinja2?|tpl|tmpl|template|erb)$/

const namesOf = (path: string): string[] =>
  posix.normalize(path).replace(templateEnding, '').split('/').reverse()

/** Ansible and Chef keep the files of one program in two directories. */
const roleOf = (directory: string): string => directory.replace(/(^|\/)templates$/, '$1files')

/** How many lines apart two parts of one file begin. */
const distance = ({ origin: a }: SourceFile, { origin: b }: SourceFile): number =>
  a && b && a.path === b.path ? Math.abs(a.line - b.line) : Number.POSITIVE_INFINITY

/** How many names at the end of both paths agree. */
const commonEnd = (pattern: readonly string[], path: readonly string[]): number => {
  const differs = pattern.findIndex((name, i) => path[i] === undefined || !fits(name, path[i]))
  return differs < 0 ? pattern.length : differs
}

/**
 * Resolves a path in a configuration among the given files, never on the disk. Copies rarely keep
 * the whole path, so the files with the longest common end win. A pattern must also agree in its
 * directory, and a bare name must be beside `from`.
 */
export const findFiles = (
  files: readonly SourceFile[],
  pattern: string,
  from: SourceFile,
): SourceFile[] => {
  const directory = posix.dirname(from.path)
  const exact = namesOf(posix.isAbsolute(pattern) ? pattern : posix.join(directory, pattern))
  const desired = namesOf(pattern)
  const isPattern = /[*?]/.test(desired[0] ?? '')

  const scored = files.map((file) => {
    const names = namesOf(file.path)
    if (names.length === exact.length && commonEnd(exact, names) === exact.length) {
      return { file, score: Number.POSITIVE_INFINITY }
    }

    const common = file === from ? 0 : commonEnd(desired, names)
    const isBeside =
      roleOf(posix.dirname(file.path)) === roleOf(directory) ||
      Number.isFinite(distance(file, from))
    if (common === 1 && (isPattern || !isBeside)) return { file, score: 0 }

    return {
      file,
      score: common === 0 ? 0 : common + (file.path.startsWith(`${directory}/`) ? 0.5 : 0),
    }
  })

  const best = scored.reduce((most, { score }) => Math.max(most, score), 0)
  const found = scored.filter(({ score }) => score > 0 && score === best).map(({ file }) => file)

  // Of several copies of one file, only the nearest part of the same script or page is known to be
  // meant.
  if (found.length > 1 && !/[*?]/.test(pattern)) {
    return found
      .filter((file) => Number.isFinite(distance(file, from)))
      .sort((a, b) => distance(a, from) - distance(b, from))
      .slice(0, 1)
  }

  return found.sort((a, b) => (a.path < b.path ? -1 : 1))
}
