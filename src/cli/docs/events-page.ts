import { eventTable } from './event-table.js'
import { generatedNote, inlineCode, markdownTable } from './markdown.js'

/**
 * Renders docs/reference/events.md: the events that the terminal, `--output events` and the journal
 * use.
 */
export const renderEventsPage = (): string => {
  const lines = [
    '# Events',
    generatedNote,
    'quorate reports its progress as a stream of events. The live view, `--output events` (one JSON object per line on standard output) and the journal all use this stream.',
    'Every event carries these fields:',
    markdownTable(
      ['Field', 'Meaning'],
      [
        [inlineCode('v'), 'version of this format: 1'],
        [inlineCode('run'), 'id of this run of quorate'],
        [inlineCode('seq'), 'number of the event in its run, counting from 0'],
        [inlineCode('at'), 'time on this computer, ISO 8601 in UTC'],
        [inlineCode('type'), 'one of the types below'],
      ],
    ),
    'Version 1 can get new types and fields. Ignore those that you do not know.',
  ]

  for (const [type, { when, fields }] of Object.entries(eventTable)) {
    const rows = Object.entries(fields).map(([field, meaning]) => [
      inlineCode(field),
      String(meaning),
    ])
    lines.push(`## ${type}`, when, markdownTable(['Field', 'Meaning'], rows))
  }

  return `${lines.join('\n\n')}\n`
}
