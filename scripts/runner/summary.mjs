import { sum } from './outcome.mjs'

const section = (title, texts) => (texts.length === 0 ? [] : [`\n== ${title}`, ...texts])
const truncate = (text) => `\n${text.split('\n').slice(0, 12).join('\n')}`

const formatRow = (name, { passed, failures, skips, repeats, ms }, width) => {
  const count = (number, word) => `${String(number).padStart(5)} ${word}`
  const counts = [
    count(passed, 'passed'),
    count(failures.length, 'failed'),
    count(skips.length, 'skipped'),
  ].join(' ')

  return `${name.padEnd(width)} ${counts} ${count(Math.round(ms / 1000), 's')}${repeats.length > 0 ? '  with a second run' : ''}`
}

/**
 * The end of the output. It repeats the failures, because the output of the stages is long.
 * `others` are stages that were not chosen.
 */
export const summary = (rows, others) => {
  const { passed, failures, skips, repeats } = sum(rows)
  const minutes = rows.reduce((total, row) => total + row.ms, 0) / 60_000

  const table = rows.flatMap((row) => [
    [row.name, row],
    ...(row.parts ?? []).map((part) => [`  ${part.name}`, part]),
  ])
  const width = Math.max(...table.map(([name]) => name.length))

  return [
    ...section(
      'failed in the first of two runs',
      repeats.flatMap((repeat) => repeat.failures).map(truncate),
    ),
    ...section('skipped, so not tested', skips),
    ...section('failed', failures.map(truncate)),
    `\n== totals, ${minutes.toFixed(1)} minutes`,
    ...table.map(([name, row]) => formatRow(name, row, width)),
    ...(others.length > 0
      ? [`not part of this run: ${others.join(', ')} (see CONTRIBUTING.md)`]
      : []),
    ...(repeats.length > 0
      ? [
          `ran a second time, and only that run counts: ${repeats.map((repeat) => repeat.file).join(', ')}`,
        ]
      : []),
    `${passed} passed, ${failures.length} failed, ${skips.length} skipped`,
  ].join('\n')
}
