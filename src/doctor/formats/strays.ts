import type { Mistake } from '../finding.js'
import type { Invocation } from './command-line.js'
import { booleanOf, placeOfSetting } from './setting.js'

const adviceFor = (word: string): string => {
  if (/^[–—]/.test(word)) return word.replace(/^[–—-]+/, '--')
  if (booleanOf(word) !== undefined) return `# Join it to its flag: --FLAG=${word}`
  if (/^[A-Z]\w+=/.test(word)) return '# Remove the backslash at the end of the line before.'
  if (word.startsWith('#')) return '# Put the comment on a line of its own.'

  return '# Write each flag as --NAME=VALUE, and a list on one line without spaces.'
}

/**
 * etcd and the components of Kubernetes take only flags. Further words mostly follow from the first
 * one, so only that is reported.
 */
export const strayMistakes = ({ strays, program }: Invocation): Mistake[] =>
  strays.slice(0, 1).map((word) => ({
    ...placeOfSetting(word),
    message: /^[–—]/.test(word.value)
      ? 'A flag begins with a typographic dash.'
      : 'A word of this line belongs to no flag.',
    consequence: `${program} exits at its start.`,
    harm: 'cannot-start',
    correction: [adviceFor(word.value)],
  }))
