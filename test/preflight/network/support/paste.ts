/** Edits a cluster file as the hint says: the lines replace fields of spec with the same names. */
export const pasteFields = (text: string, lines: string): string => {
  const fields = lines.match(/(?<=^ {2})\w+/gm) ?? []
  const previous = new RegExp(`^  (${fields.join('|')}):.*\\n(    .*\\n)*`, 'gm')

  return text.replace(previous, '') + lines
}
