import type { Mistake } from '../finding.js'
import type { Invocation } from './command-line.js'
import { locateSetting, parseGoBoolean } from './setting.js'

const suggestFix = (argument: string): string => {
  if (/^[–—]/.test(argument)) return argument.replace(/^[–—-]+/, '--')
  if (parseGoBoolean(argument) !== undefined) return `# Join it to its flag: --FLAG=${argument}`
  if (/^[A-Z]\w+=/.test(argument)) return '# Remove the backslash at the end of the line before.'
  if (argument.startsWith('#')) return '# Put the comment on a line of its own.'

  return '# Write each flag as --NAME=VALUE, and a list on one line without spaces.'
}

/**
 * etcd and the Kubernetes components accept only flags. Only the first stray argument is reported,
 * because the rest usually have the same cause.
 */
export const findStrayArguments = ({ strays, program }: Invocation): Mistake[] =>
  strays.slice(0, 1).map((argument) => ({
    ...locateSetting(argument),
    message: /^[–—]/.test(argument.value)
      ? 'A flag begins with a typographic dash.'
      : 'An argument on this line belongs to no flag.',
    consequence: `${program} exits at its start.`,
    harm: 'cannot-start',
    correction: [suggestFix(argument.value)],
  }))
