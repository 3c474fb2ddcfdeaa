import type { SourceFile } from '../program.js'
import { isProse, linesOf, type Setting } from './setting.js'

export interface Variable extends Setting {
  /** A comment follows the value. systemd makes it a part of the value; `value` is without it. */
  comment?: 'after quotes' | 'after text'
}

const assignment = /^\s*(export\s+)?([A-Za-z_]\w*)\s*=[ \t]*/

/** Begins with an assignment, apart from comments and section titles. */
export const isEnvironmentFile = (file: SourceFile): boolean =>
  !isProse(file) &&
  assignment.test(linesOf(file).find((line) => !/^\s*([#;]|\[(?!Unit|Service)|$)/.test(line)) ?? '')

/**
 * The variables of an EnvironmentFile of systemd. A value keeps a line feed for each of its lines,
 * which `joined` removes.
 */
export const readEnvironmentFile = (file: SourceFile): Map<string, Variable> => {
  const variables = new Map<string, Variable>()
  const lines = linesOf(file)
  for (let i = 0; i < lines.length; i++) {
    const [head, exported, name] = assignment.exec(lines[i] ?? '') ?? []
    if (head === undefined || name === undefined) continue

    const line = i + 1
    let rest = (lines[i] ?? '').slice(head.length)
    const quote = /^["']/.exec(rest)?.[0]
    const parts: string[] = []

    if (quote) {
      const end = quote === '"' ? /(?<!\\)"/ : /'/
      for (rest = rest.slice(1); !end.test(rest) && i + 1 < lines.length; rest = lines[++i] ?? '') {
        parts.push(`${rest}\n`)
      }

      const at = end.test(rest) ? rest.search(end) : rest.length
      parts.push(rest.slice(0, at))
      rest = rest.slice(at + 1)
    } else {
      for (; rest.endsWith('\\') && i + 1 < lines.length; rest = lines[++i] ?? '') {
        parts.push(`${rest}\n`)
      }
    }

    const comment = rest.search(quote ? /(^|\s)#/ : /\s#/)
    const tail = (comment < 0 ? rest : rest.slice(0, comment)).trimEnd()
    const value =
      parts.join('').replaceAll('\\"', '"') +
      (quote ? tail.trimStart().replace(/^(["'])(.*)\1$/, '$2') : tail)

    // A file with `export` is for a shell, which knows such comments.
    variables.set(name, {
      value,
      file,
      line,
      ...(comment < 0 || exported ? {} : { comment: quote ? 'after quotes' : 'after text' }),
    })
  }

  return variables
}

/** The value as the program gets it. */
export const joined = (value: string): string => value.replaceAll('\\\n', '')
