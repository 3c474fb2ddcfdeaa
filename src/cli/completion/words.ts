import type { CommandSpec, FlagSpec } from '../command.js'
import { commonFlags } from '../help.js'
import { longFlag, shortFlag, takesValue } from '../usage.js'

export interface FlagWords {
  long: string
  short?: string
  about: string
  takesValue: boolean
  choices: readonly string[]
  isFile: boolean
}

/** Completions after one command: flags, and words or files for its arguments. */
export interface CommandWords {
  path: string
  summary: string
  flags: FlagWords[]
  /**
   * For each position: fixed words, files, or names of machines, which are requested during
   * completion. The last one repeats if the argument is variadic.
   */
  places: { words: readonly string[]; from: 'words' | 'file' | 'machine' | 'none' }[]
}

const flagWords = (flag: FlagSpec): FlagWords => {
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
export const completionWords = (
  commands: readonly CommandSpec[],
  codes: readonly string[],
): CommandWords[] =>
  commands.map((spec) => ({
    path: spec.path,
    summary: spec.summary,
    flags: [...(spec.flags ?? []), ...commonFlags].map(flagWords),
    places: (spec.arguments ?? []).map((argument) => {
      if (argument.choices) return { words: argument.choices, from: 'words' }
      if (argument.completes === 'code') return { words: codes, from: 'words' }
      if (argument.completes === 'file' || argument.completes === 'machine') {
        return { words: [], from: argument.completes }
      }

      return { words: [], from: 'none' }
    }),
  }))

/** Possible first words with their purpose: commands, and each word that groups commands once. */
export const firstWords = (
  all: readonly CommandWords[],
  groups: ReadonlyMap<string, string>,
): Map<string, string> => {
  const first = new Map<string, string>()
  for (const command of all) {
    const word = command.path.split(' ')[0] ?? command.path
    if (!first.has(word)) first.set(word, groups.get(word) ?? command.summary)
  }

  return first
}
