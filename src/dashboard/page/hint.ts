import type { WatchedCluster } from '../../model/snapshot.js'

/**
 * Matches a quorate command at the start of a hint or after a colon, up to the first unquoted
 * punctuation that ends the clause. "quorate only observes" is prose and does not match.
 */
const commandPattern =
  /(?:^|(?<=:) )(quorate (?!only )(?:"[^"\n]*"|'[^'\n]*'|(?![.,;)](?:\s|$)| \()[^\n])+)(?:[.,;](?:\s|$))?/

/** Splits a hint into sentences and commands, so that a command can be copied alone. */
export const splitHint = (hint: string): { text: string; isCommand: boolean }[] =>
  hint
    .split(commandPattern)
    // `split` puts the pattern's captured commands at the odd indexes.
    .map((text, i) => ({ text: text.trim(), isCommand: i % 2 === 1 }))
    .filter(({ text }) => text !== '')

/** A command for the cluster file with which the dashboard was started. */
export const formatClusterCommand = (subcommand: string, { argument }: WatchedCluster): string =>
  `quorate ${subcommand} ${argument ?? ''}`.trim()
