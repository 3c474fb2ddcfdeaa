/** First line of every generated page, as a warning against editing it. */
export const generatedNote =
  '<!-- Made by scripts/generate-docs from the program itself. Edit the source, not this page. -->'

const escapeCell = (text: string): string => text.replaceAll('|', '\\|').replaceAll('\n', ' ')

export const markdownTable = (
  titles: readonly string[],
  rows: readonly (readonly string[])[],
): string => {
  const renderRow = (cells: readonly string[]) => `| ${cells.map(escapeCell).join(' | ')} |`
  return [renderRow(titles), renderRow(titles.map(() => '---')), ...rows.map(renderRow)].join('\n')
}

export const inlineCode = (text: string): string => `\`${text}\``
