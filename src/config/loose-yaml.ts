// kubectl and helm accept YAML that a strict YAML 1.2 parser rejects, mainly under-indented lines
// inside quotes or brackets. This file re-indents such lines, so that the same manifests load here.

import { CST, type Document, Lexer, parseAllDocuments, type SchemaOptions } from 'yaml'

const isClosed = (quoted: string): boolean =>
  /^("[^"\\]*(\\.[^"\\]*)*"|'[^']*(''[^']*)*')$/s.test(quoted)

/**
 * The offset of the first line within quotes or brackets that is indented too little for YAML 1.2.
 */
const findUnderindentedLine = (text: string): number | undefined => {
  let offset = 0
  let previous = ''
  for (const token of new Lexer().lex(text)) {
    if (token === CST.FLOW_END) return offset

    if (token !== CST.DOCUMENT && token !== CST.SCALAR) offset += token.length
    if (previous !== CST.SCALAR && /^["']/.test(token) && !isClosed(token)) {
      return text.indexOf('\n', offset) + 1 || undefined
    }

    previous = token
  }

  return undefined
}

/**
 * Bounds the repair time: each repaired line costs a pass over its document, and a bracket that is
 * never closed affects all further lines.
 */
const maxRepairedLines = 1000

/**
 * Indents the offending lines deeper than all others. This is safe, because indentation has no
 * meaning within quotes and brackets.
 */
const repairIndentation = (document: string): string => {
  const indents: string[] = document.match(/^ *(- +)*/gm) ?? []
  const depth = indents.reduce((max, { length }) => Math.max(max, length), 0) + 1
  let text = document

  for (let lines = 0; lines < maxRepairedLines; lines++) {
    const offset = findUnderindentedLine(text)
    if (offset === undefined) return text
    text = text.slice(0, offset) + ' '.repeat(depth) + text.slice(offset)
  }

  return document
}

export const splitDocuments = (text: string): string[] => text.split(/^(?=---\s)/m)

/**
 * Parses YAML as leniently as kubectl and helm do. Throws an Error that names the line, but does
 * not quote it: it can contain a secret.
 */
export const parseLooseDocuments = (text: string, options: SchemaOptions = {}): Document[] => {
  const parse = (source: string): Document[] =>
    parseAllDocuments(source, { schema: 'failsafe', uniqueKeys: false, ...options })

  const findError = (documents: Document[]): Error | undefined =>
    documents
      .flatMap(({ errors }) => errors)
      .find(({ message }) => !message.startsWith('Comments must be separated'))

  const strict = parse(text)
  const documents = findError(strict)
    ? parse(splitDocuments(text).map(repairIndentation).join(''))
    : strict
  const error = findError(documents)
  if (error) throw new Error(error.message.split('\n')[0])

  return documents
}
