/**
 * Makes the text of another program fit into a line of output: without line breaks, escape
 * sequences or characters that reorder text, and at most `maxLength` characters long.
 */
export const toPlainLine = (text: string, maxLength = 300): string => {
  const line = text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]+/gu, ' ').trim()
  return line.length > maxLength ? `${line.slice(0, maxLength - 3)}...` : line
}

/** For comparing two descriptions of a state: an age that has grown is no news. */
export const withoutDurations = (text: string): string => text.replace(/[\d.,]+ ?(ms|s|min)\b/g, '')
