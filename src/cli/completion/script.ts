import { codes } from '../../model/codes.js'
import type { CommandSpec } from '../command.js'
import { groups } from '../table.js'
import { bashScript } from './bash.js'
import { fishScript } from './fish.js'
import { completionWords, firstWords } from './words.js'
import { zshScript } from './zsh.js'

/** Generates a shell's completion script from the command table. */
export const script = async (
  shell: 'bash' | 'zsh' | 'fish',
  commands: readonly CommandSpec[],
): Promise<string> => {
  const completions = completionWords(commands, Object.keys(codes).sort())
  const topLevel = firstWords(
    completions,
    new Map(groups.map((group) => [group.path, group.summary])),
  )
  return { bash: bashScript, zsh: zshScript, fish: fishScript }[shell](completions, topLevel)
}
