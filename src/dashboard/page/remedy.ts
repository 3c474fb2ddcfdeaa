import type { WatchedCluster } from '../../model/snapshot.js'

/**
 * A command starts a remedy or follows a colon. It ends with the sentence, but not within quotes.
 * "quorate only observes" is a sentence.
 */
const command =
  /(?:^|(?<=:) )(quorate (?!only )(?:"[^"\n]*"|'[^'\n]*'|(?![.,;)](?:\s|$)| \()[^\n])+)(?:[.,;](?:\s|$))?/

/** Divides a remedy into sentences and commands, so that a command can be copied alone. */
export const partsOf = (remedy: string): { text: string; isCommand: boolean }[] =>
  remedy
    .split(command)
    .map((text, i) => ({ text: text.trim(), isCommand: i % 2 === 1 }))
    .filter(({ text }) => text !== '')

/** A command for the cluster file with which the dashboard was started. */
export const commandFor = (verb: string, { argument }: WatchedCluster): string =>
  `quorate ${verb} ${argument ?? ''}`.trim()
