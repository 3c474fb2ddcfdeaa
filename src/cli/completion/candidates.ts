import type { CommandSpec, FlagSpec } from '../command.js'
import { commonFlags } from '../help.js'
import { longFlag, shortFlag, takesValue } from '../usage.js'

export interface FlagCompletion {
  long: string
  short?: string
  about: string
  takesValue: boolean
  choices: readonly string[]
  isFile: boolean
}

/** What the shell can complete after a command: its flags and positional arguments. */
export interface CommandCompletion {
  path: string
  summary: string
  flags: FlagCompletion[]
  /**
   * The candidates for each positional argument: fixed words, files, or machine names, which the
   * script queries at completion time. The last entry repeats if the argument is variadic.
   */
  positionals: { words: readonly string[]; from: 'words' | 'file' | 'machine' | 'none' }[]
}

const toFlagCompletion = (flag: FlagSpec): FlagCompletion => {
  const short = shortFlag(flag)
  return {
    long: longFlag(flag),
    ...(short ? { short } : {}),
    about: flag.about,
    takesValue: takesValue(flag),
    choices: flag.choices ?? [],
    isFile: flag.flags.includes('<file>') || flag.flags.includes('<archive>'),
  }
}

/**
 * Converts the table of commands to completions. `codes` are offered for arguments that are problem
 * codes.
 */
export const buildCompletions = (
  commands: readonly CommandSpec[],
  codes: readonly string[],
): CommandCompletion[] =>
  commands.map((spec) => ({
    path: spec.path,
    summary: spec.summary,
    flags: [...(spec.flags ?? []), ...commonFlags].map(toFlagCompletion),
    positionals: (spec.arguments ?? []).map((argument) => {
      if (argument.choices) return { words: argument.choices, from: 'words' }
      if (argument.completes === 'code') return { words: codes, from: 'words' }
      if (argument.completes === 'file' || argument.completes === 'machine') {
        return { words: [], from: argument.completes }
      }

      return { words: [], from: 'none' }
    }),
  }))

export const listFlagNames = ({ long, short }: FlagCompletion): string[] =>
  short ? [long, short] : [long]

/** Lists the top-level commands that have subcommands. */
export const listGroups = (
  commands: readonly CommandCompletion[],
  topLevel: ReadonlyMap<string, string>,
): string[] =>
  [...topLevel.keys()].filter((name) =>
    commands.some((command) => command.path.startsWith(`${name} `)),
  )

/** Maps each top-level command or group to its summary. */
export const listTopLevelCommands = (
  commands: readonly CommandCompletion[],
  groups: ReadonlyMap<string, string>,
): Map<string, string> => {
  const summaries = new Map<string, string>()
  for (const command of commands) {
    const name = command.path.split(' ')[0] ?? command.path
    if (!summaries.has(name)) summaries.set(name, groups.get(name) ?? command.summary)
  }

  return summaries
}
