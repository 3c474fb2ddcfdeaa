import type { CommandInput, FlagSpec } from './command.js'
import type { Context } from './context.js'

export const yesFlag: FlagSpec = {
  flags: '--yes <name>',
  about: 'Name of the cluster, to confirm without a prompt in scripts',
}

/** Whether there is a terminal on which the user can answer a prompt. */
export const isInteractive = ({ err }: Context): boolean =>
  process.stdin.isTTY === true && err.isTTY === true

/**
 * Prints what would be lost and asks for the name of the cluster. Returns the value of `--yes` if
 * it is set, and undefined if there is no terminal.
 */
export const promptForClusterName = async (
  warning: readonly string[],
  { flags }: CommandInput,
  context: Context,
): Promise<string | undefined> => {
  context.err.write(`${warning.join('\n')}\n`)
  if (typeof flags.yes === 'string') return flags.yes
  if (context.dryRun || !isInteractive(context)) return undefined

  const { createInterface } = await import('node:readline/promises')
  const reader = createInterface({ input: process.stdin, output: process.stderr })

  // While readline is active, Ctrl-C arrives as a character, not as a signal. Ctrl-D closes the
  // reader without an answer.
  reader.on('SIGINT', () => process.kill(process.pid, 'SIGINT'))
  const closed = new Promise<undefined>((resolve) => reader.once('close', () => resolve(undefined)))

  try {
    const answer = reader.question('Type the name of the cluster to continue: ', {
      signal: context.signal,
    })
    return (await Promise.race([answer, closed]))?.trim()
  } catch (error) {
    // Newer versions of Node also throw after Ctrl-D.
    if (context.signal.aborted) throw error
    return undefined
  } finally {
    reader.close()
  }
}
