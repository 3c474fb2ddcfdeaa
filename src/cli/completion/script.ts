import { codes } from '../../model/codes.js'
import type { CommandSpec } from '../command.js'
import { groups } from '../table.js'
import { renderBashCompletion } from './bash.js'
import { buildCompletions, listTopLevelCommands } from './candidates.js'
import { renderFishCompletion } from './fish.js'
import { renderZshCompletion } from './zsh.js'

/** Generates a shell's completion script from the command table. */
export const renderCompletionScript = async (
  shell: 'bash' | 'zsh' | 'fish',
  commands: readonly CommandSpec[],
): Promise<string> => {
  const completions = buildCompletions(commands, Object.keys(codes).sort())
  const topLevel = listTopLevelCommands(
    completions,
    new Map(groups.map((group) => [group.path, group.summary])),
  )
  const renderers = {
    bash: renderBashCompletion,
    zsh: renderZshCompletion,
    fish: renderFishCompletion,
  }

  return renderers[shell](completions, topLevel)
}
