import { findNearestWord } from '../base/nearest-word.js'
import { type ProblemError, problemError } from '../model/problem.js'
import type { CommandSpec, GroupSpec } from './command.js'
import { commonFlags } from './help.js'
import { longFlag, shortFlag } from './usage.js'

/** Names that other tools use for these commands. */
const synonyms: ReadonlyMap<string, string> = new Map([
  ['create', 'up'],
  ['start', 'up'],
  ['restart', 'machine reboot'],
  ['delete', 'down'],
  ['destroy', 'down'],
])

/** These replace or delete data. A similar spelling is not enough to suggest them. */
const neverGuessed: readonly string[] = ['restore', 'recover', 'leave', 'down']

const isCommonFlag = (argument: string): boolean =>
  commonFlags.some((flag) => argument === longFlag(flag) || argument === shortFlag(flag))

/**
 * Guesses which command the user meant: a synonym, an unambiguous subcommand ("drain"), or a
 * similar spelling.
 */
const suggestCommand = (argument: string, paths: readonly string[]): string | undefined => {
  const [match, secondMatch] = paths.filter((path) => path.endsWith(` ${argument}`))

  const findSimilar = (): string | undefined =>
    findNearestWord(
      argument,
      paths.filter((path) => !neverGuessed.includes(path)),
    )

  const uniqueSubcommand = secondMatch ? undefined : match
  return synonyms.get(argument) ?? uniqueSubcommand ?? findSimilar()
}

/**
 * Returns the error for a command line that starts with an unknown command, or undefined if it
 * starts with a known command or a flag.
 */
export const findUnknownCommand = (
  argv: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
): ProblemError | undefined => {
  const args = argv.filter((argument) => !isCommonFlag(argument))
  const [first = '', second = ''] = args
  if (first === '' || first.startsWith('-')) return undefined

  const paths = [...commands, ...groups].map((spec) => spec.path)

  /** `suggestion` replaces the first `count` arguments. */
  const createError = (count: number, suggestion: string | undefined): ProblemError => {
    const rest = args.slice(count)
    // Repeat the remaining arguments only if none of them needs shell quoting.
    const isShellSafe = rest.every((argument) => /^[\w@%+=:,./-]+$/.test(argument))
    const line = ['quorate', suggestion, ...(isShellSafe ? rest : [])].join(' ')

    const helpHint = ['quorate', ...args.slice(0, count - 1), '--help lists all commands'].join(' ')
    return problemError('unknown-command', {
      word: args.slice(0, count).join(' '),
      remedy: suggestion ? `did you mean: ${line}` : helpHint,
    })
  }

  const group = groups.find(({ path }) => first === path || first === `${path}s`)?.path
  const isInGroup = paths.includes(`${group} ${second}`)

  // "machines add" means "machine add".
  if (group !== first && isInGroup) return createError(2, `${group} ${second}`)
  if (group === first && !isInGroup && /^[^-]/.test(second)) {
    const subcommands = paths
      .filter((path) => path.startsWith(`${group} `))
      .map((path) => path.slice(group.length + 1))
    const closest = findNearestWord(second, subcommands)

    return createError(2, closest && `${group} ${closest}`)
  }

  return paths.includes(first) ? undefined : createError(1, suggestCommand(first, paths))
}
