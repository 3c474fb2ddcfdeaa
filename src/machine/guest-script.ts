import { guestFile, isLoadedGuestFile } from '../package.js'
import { shellQuote } from './process.js'

/**
 * Returns a shell script of guest/ for `machine.sh`, with its parameters as variables at the start.
 * The script lists its required variables at the top: `: "${name:?}"`. The first line is its path,
 * for errors. `functions` are scripts whose functions it requires.
 */
export const guestScript = (
  path: string,
  parameters: Readonly<Record<string, string | number>> = {},
  ...functions: string[]
): string => {
  const variables = Object.entries(parameters).map(
    ([name, value]) => `${name}=${shellQuote(String(value))}\n`,
  )
  const body = [...functions, path].map((name) => guestFile(name)).join('\n')

  return `# guest/${path}\n${variables.join('')}${body}`
}

/** Names a script in the trace. Unlike `describeScript`, it never quotes the text of the script. */
export const nameScriptForTrace = (script: string): string => {
  const headers = [...script.matchAll(/^# guest\/(\S+)$/gm)].map(([, path = '']) => path)

  // A line of a parameter can look like a header.
  const paths = headers.filter(isLoadedGuestFile).map((path) => `guest/${path}`)
  return paths.join(' ') || 'inline script'
}

/**
 * Describes a script in errors: the path of a guest script, without its parameters, or the first
 * lines of another script.
 */
export const describeScript = (script: string): string => {
  const lines = script.trim().split('\n')
  return /^# (guest\/\S+)$/.exec(lines[0] ?? '')?.[1] ?? lines.slice(0, 3).join('; ')
}
