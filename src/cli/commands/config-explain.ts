import { findNearestWord } from '../../base/nearest-word.js'
import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'

const describeDefault = (value: string | undefined): string => {
  if (value === 'required') return ', required'
  return value ? `, default ${value}` : ''
}

export const configExplain = defineCommand({
  path: 'config explain',
  summary: 'Explain a field of the cluster file',
  arguments: [
    { name: 'field', about: 'Path of a field, for example spec.timing; without it, all fields' },
  ],
  examples: [
    { run: 'quorate config explain spec.timing', comment: 'one field, and those inside it' },
    { run: 'quorate config explain', comment: 'every field with type and default' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const rows = await (await context.load.config()).fields()
    const { toPlainPath } = await import('../../config/fields.js')

    const path = toPlainPath(input.args[0]).replace(/^\./, '')
    const matches = path
      ? rows.filter((row) => `${toPlainPath(row.path)}.`.startsWith(`${path}.`))
      : rows
    if (matches.length === 0) {
      const suggestion = findNearestWord(
        path,
        rows.map((row) => toPlainPath(row.path)),
      )
      const hint = suggestion
        ? `did you mean ${suggestion}?`
        : 'quorate config explain lists all fields'

      throw problemError('invalid-usage', {
        command: 'config explain',
        what: `the cluster file has no field ${path}`,
        remedy: hint,
      })
    }

    const field = matches.find((row) => toPlainPath(row.path) === path)
    const palette = context.outPalette
    if (field) {
      context.out.write(
        `${palette.bold(field.path)}  ${field.type}${describeDefault(field.default)}\n\n${field.about}\n`,
      )
    }

    const nestedFields = matches.filter((row) => row !== field)
    if (nestedFields.length > 0) {
      const { formatTable } = await import('../output/table.js')
      const cells = nestedFields.map((row) => [row.path, row.type, row.default, row.about])
      context.out.write(
        `${field ? '\n' : ''}${formatTable(['FIELD', 'TYPE', 'DEFAULT', 'MEANING'], cells)}`,
      )
    }

    return 0
  },
})
