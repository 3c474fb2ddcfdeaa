const maxWidth = 100

/**
 * Prepares a line of a file for display: replaces tabs with spaces and truncates long lines around
 * the column. `caret` is the position of the mark in the result, `length` the number of marked
 * characters. Columns count from 1.
 */
export const formatSourceLine = (
  line: string,
  column: number,
): { shown: string; caret: number; length: number } => {
  const text = line.replace(/\r$/, '').replaceAll('\t', ' ')
  const start = Math.min(Math.max(0, column - 1), text.length)
  const word = /^("[^"]*"|'[^']*'|[^\s,{}[\]]+)/.exec(text.slice(start))?.[0] ?? ''
  const length = Math.max(1, Math.min(word.replace(/:$/, '').length, maxWidth / 2))
  if (text.length <= maxWidth) return { shown: text, caret: start, length }

  const from = Math.max(0, Math.min(start - maxWidth / 2, text.length - maxWidth))
  const lead = from > 0 ? '…' : ''
  const tail = from + maxWidth < text.length ? '…' : ''

  return {
    shown: `${lead}${text.slice(from, from + maxWidth)}${tail}`,
    caret: start - from + lead.length,
    length,
  }
}
