import { nearestWord } from '../base/nearest-word.js'
import { type ProblemError, problemError } from '../model/problem.js'
import type { CommandSpec, GroupSpec } from './command.js'
import { commonFlags } from './help.js'
import { longFlag, shortFlag } from './usage.js'

/** Words that other programs use for these commands. */
const synonyms: Readonly<Record<string, string>> = {
  create: 'up',
  start: 'up',
  restart: 'machine reboot',
  delete: 'down',
  destroy: 'down',
}

/** These replace or delete data. A similar spelling is not enough to suggest them. */
const neverGuessed: readonly string[] = ['restore', 'recover', 'leave', 'down']

const isCommonFlag = (word: string): boolean =>
  commonFlags.some((flag) => word === longFlag(flag) || word === shortFlag(flag))

/**
 * The command that the user probably meant: a synonym, the second word of a single command
 * ("drain"), or a similar word.
 */
const meantBy = (word: string, paths: readonly string[]): string | undefined => {
  const [only, another] = paths.filter((path) => path.endsWith(` ${word}`))

  const similar = (): string | undefined =>
    nearestWord(
      word,
      paths.filter((path) => !neverGuessed.includes(path)),
    )

  return synonyms[word] ?? (another ? undefined : only) ?? similar()
}

/**
 * The problem of a command line that starts with no known command. Undefined if it starts with one,
 * or with a flag.
 */
export const unknownCommand = (
  argv: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
): ProblemError | undefined => {
  const words = argv.filter((word) => !isCommonFlag(word))
  const [first = '', second = ''] = words
  if (first === '' || first.startsWith('-')) return undefined

  const paths = [...commands, ...groups].map((one) => one.path)

  /** `meant` replaces the first `count` words. */
  const refuse = (count: number, meant: string | undefined): ProblemError => {
    const rest = words.slice(count)
    // Other words would need their quotes again.
    const line = [
      'quorate',
      meant,
      ...(rest.every((word) => /^[\w@%+=:,./-]+$/.test(word)) ? rest : []),
    ].join(' ')

    const list = ['quorate', ...words.slice(0, count - 1), '--help lists all commands'].join(' ')
    return problemError('unknown-command', {
      word: words.slice(0, count).join(' '),
      remedy: meant ? `did you mean: ${line}` : list,
    })
  }

  const group = groups.find(({ path }) => first === path || first === `${path}s`)?.path
  const isInGroup = paths.includes(`${group} ${second}`)

  // "machines add" means "machine add".
  if (group !== first && isInGroup) return refuse(2, `${group} ${second}`)
  if (group === first && !isInGroup && /^[^-]/.test(second)) {
    const near = nearestWord(
      second,
      paths.flatMap((path) => (path.startsWith(`${group} `) ? [path.slice(group.length + 1)] : [])),
    )

    return refuse(2, near && `${group} ${near}`)
  }

  return paths.includes(first) ? undefined : refuse(1, meantBy(first, paths))
}
