import { displayWidth, padTo } from '../style.js'

/**
 * Formats rows like kubectl: titles in capitals, columns three spaces apart, no lines; an empty
 * value is `<none>`. Widths ignore colours, so cells may contain them.
 */
export const formatTable = (
  titles: readonly string[],
  rows: readonly (readonly (string | undefined)[])[],
): string => {
  const cells = [titles, ...rows.map((row) => titles.map((_, i) => row[i] || '<none>'))]
  const widths = titles.map((_, column) =>
    cells.reduce((width, row) => Math.max(width, displayWidth(row[column] ?? '')), 0),
  )
  const formatRow = (row: readonly string[]) =>
    row.map((cell, i) => padTo(cell, widths[i] ?? 0)).join('   ')

  return `${cells.map((row) => formatRow(row).trimEnd()).join('\n')}\n`
}
