import type { SourceFile } from '../analyzer.js'
import { getSourceLines, isScriptOrDocument, type Setting } from './setting.js'

export interface Variable extends Setting {
  /** A comment follows the value. systemd makes it a part of the value; `value` is without it. */
  comment?: 'after quotes' | 'after text'
}

const assignmentPattern = /^\s*(export\s+)?([A-Za-z_]\w*)\s*=[ \t]*/

/** True if the first line other than comments and section headers is an assignment. */
export const isEnvironmentFile = (file: SourceFile): boolean =>
  !isScriptOrDocument(file) &&
  assignmentPattern.test(
    getSourceLines(file).find((line) => !/^\s*([#;]|\[(?!Unit|Service)|$)/.test(line)) ?? '',
  )

/**
 * Parses a systemd EnvironmentFile. A multi-line value keeps its line breaks; see
 * `joinContinuedLines`.
 */
export const readEnvironmentFile = (file: SourceFile): Map<string, Variable> => {
  const variables = new Map<string, Variable>()
  const lines = getSourceLines(file)
  for (let i = 0; i < lines.length; i++) {
    const [head, exportKeyword, name] = assignmentPattern.exec(lines[i] ?? '') ?? []
    if (head === undefined || name === undefined) continue

    const line = i + 1
    let rest = (lines[i] ?? '').slice(head.length)
    const quote = /^["']/.exec(rest)?.[0]
    const parts: string[] = []

    if (quote) {
      // A quoted value continues over line breaks until its closing quote.
      const closingQuote = quote === '"' ? /(?<!\\)"/ : /'/
      for (
        rest = rest.slice(1);
        !closingQuote.test(rest) && i + 1 < lines.length;
        rest = lines[++i] ?? ''
      ) {
        parts.push(`${rest}\n`)
      }

      const quoteIndex = closingQuote.test(rest) ? rest.search(closingQuote) : rest.length
      parts.push(rest.slice(0, quoteIndex))
      rest = rest.slice(quoteIndex + 1)
    } else {
      // An unquoted value continues while its lines end in a backslash.
      for (; rest.endsWith('\\') && i + 1 < lines.length; rest = lines[++i] ?? '') {
        parts.push(`${rest}\n`)
      }
    }

    const commentIndex = rest.search(quote ? /(^|\s)#/ : /\s#/)
    const tail = (commentIndex < 0 ? rest : rest.slice(0, commentIndex)).trimEnd()
    const value =
      parts.join('').replaceAll('\\"', '"') +
      (quote ? tail.trimStart().replace(/^(["'])(.*)\1$/, '$2') : tail)

    // A file with `export` is for a shell, which supports trailing comments, so none is flagged.
    variables.set(name, {
      value,
      file,
      line,
      ...(commentIndex < 0 || exportKeyword
        ? {}
        : { comment: quote ? 'after quotes' : 'after text' }),
    })
  }

  return variables
}

/** Returns the value as the process receives it. */
export const joinContinuedLines = (value: string): string => value.replaceAll('\\\n', '')
