import type { FieldRow } from '../load.js'
import { generatedNote, inlineCode, markdownTable } from './markdown.js'

/**
 * Renders docs/reference/fields.md: every field of the cluster file with type, default and meaning.
 */
export const renderFieldsPage = (rows: readonly FieldRow[]): string =>
  `${[
    '# Fields of the cluster file',
    generatedNote,
    'quorate rejects other fields. `quorate config explain FIELD` prints the same in a terminal, `quorate config defaults` prints a file with all defaults, and `quorate config schema` prints the JSON Schema for editors.',
    markdownTable(
      ['Field', 'Type', 'Default', 'Meaning'],
      rows.map((row) => [
        inlineCode(row.path),
        row.type,
        row.default ? inlineCode(row.default) : '',
        row.about,
      ]),
    ),
  ].join('\n\n')}\n`
