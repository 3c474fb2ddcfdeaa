// Parses a template with @huggingface/jinja. That library knows no line numbers and lacks a little
// of Jinja's syntax, so the source and its tokens are adapted first.

import { parse, tokenize } from '@huggingface/jinja'

/** A node of the library's syntax tree, whose types it does not export. `type` tells the fields. */
export interface Node {
  type: string
  value: unknown
  operator: { value: string }
  computed: boolean
  left: Node
  right: Node
  argument: Node
  operand: Node
  filter: Node
  object: Node
  property: Node
  callee: Node
  args: Node[]
  key: Node
  condition: Node
  trueExpr: Node
  falseExpr: Node
  lhs: Node
  test: Node
  iterable: Node
  loopvar: Node
  body: Node[]
  alternate: Node[]
  defaultBlock: Node[]
  /** Of the type `Wrapped`. */
  statement: Node
}

interface Token {
  type: string
  value: string
}

/** Marks the output that follows as coming from a line of the template. */
export const markLine = (line: unknown): string => `\uE000${line}\uE001`
export const lineMarkerPattern = /\uE000(\d+)\uE001/g
export const withoutLineMarkers = (text: string): string => text.replace(lineMarkerPattern, '')

const quotedText = String.raw`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"`
const tagForms = [
  String.raw`\{%-?\s*raw\s*-?%\}.*?\{%-?\s*endraw\s*-?%\}`,
  String.raw`\{#.*?#\}`,
  String.raw`\{%(?:${quotedText}|[^'"])*?%\}`,
  String.raw`\{\{(?:${quotedText}|\{(?:[^{}]|\{[^{}]*\})*\}|[^'"{])*?\}\}`,
]
const tagPattern = new RegExp(`(${tagForms.join('|')})`, 's')

/** Python keeps a backslash that begins no escape. In YAML, Ansible keeps every backslash. */
const escapeBackslashes = (code: string, keepsAll: boolean): string =>
  keepsAll
    ? code.replaceAll('\\', '\\\\')
    : code.replace(/\\./gs, (pair) => (/[ntr'"\\]$/.test(pair) ? pair : `\\${pair}`))

/** Every output passes the filter `_print`, with its line. */
const adaptTag = (tag: string, line: number, isFile: boolean): string => {
  if (tag.startsWith('{#')) return tag

  const rawText = /^\{%-?\s*raw\s*-?%\}(.*)\{%-?\s*endraw/s.exec(tag)?.[1]
  if (rawText !== undefined) return `{{ ${JSON.stringify(rawText)} | _print(${line}) }}`

  const [, open, source = '', close] = /^..(-?)\+?(.*?)\+?(-?)..$/s.exec(tag) ?? []
  const isExpression = tag.startsWith('{{')
  const code = escapeBackslashes(source, isExpression && !isFile)
  if (isExpression) return `{{${open} (${code}) | _print(${line}) ${close}}}`

  const included = /^\s*include\b(.*)/s.exec(code)?.[1]
  return included
    ? `{{${open} (${included}) | _include | _print(${line}) ${close}}}`
    : `{%${open} ${code.replace(/^\s*do\s/, 'set _ = ').replace(/:\s*$/, '')} ${close}%}`
}

/** Ansible trims blocks by default. A first line with `#jinja2:` changes that. */
const readHeader = (source: string): { length: number; trims: boolean; strips: boolean } => {
  const header = /^#jinja2:.*\n/.exec(source)?.[0] ?? ''
  if (/_string/.test(header)) throw new SyntaxError('the template has its own delimiters')

  return {
    length: header.length,
    trims: !/trim_blocks: *False/.test(header),
    strips: /lstrip_blocks: *["']?True/i.test(header),
  }
}

/** A marker never stands before white space, which `{%-` and `-%}` must be able to remove. */
const markLines = (text: string, firstLine: number): string =>
  text
    .split('\n')
    .map((line, index) => line.replace(/(?=\S)/, markLine(firstLine + index)))
    .join('\n')

const adaptSource = (source: string, isFile: boolean): string => {
  const header = readHeader(source)
  const parts = source.slice(header.length).split(tagPattern)
  let nextLine = header.length > 0 ? 2 : 1

  // Texts and tags alternate.
  const adaptedParts = parts.map((part, index) => {
    const line = nextLine
    nextLine += part.split('\n').length - 1
    if (index % 2 === 1) return adaptTag(part, line, isFile)

    let text = markLines(part, line)
    if (header.strips && /^\{[%#](?!\+)/.test(parts[index + 1] ?? '')) {
      text = text.replace(index === 0 ? /(?<=^|\n)[ \t]+$/ : /(?<=\n)[ \t]+$/, '')
    }

    const followsBlock = /(?<!\+)[%#]\}$/.test(parts[index - 1] ?? '')
    return header.trims && followsBlock ? text.replace(/^\n/, '') : text
  })

  return adaptedParts.join('')
}

/**
 * Shortens names such as `ansible.builtin.bool`. A test becomes a filter named `is NAME` or
 * `is not NAME`, because the library's tests take no arguments.
 */
const adaptTokens = (tokens: readonly Token[]): Token[] => {
  const result: Token[] = []
  for (let index = 0; index < tokens.length; index++) {
    const token = tokens[index] as Token
    const isTest = token.type === 'Identifier' && token.value === 'is'
    if (!isTest && token.type !== 'Pipe') {
      result.push(token)
      continue
    }

    const words = isTest ? ['is'] : []
    if (isTest && tokens[index + 1]?.value === 'not') {
      words.push('not')
      index++
    }
    while (tokens[index + 2]?.type === 'Dot') index += 2
    words.push(tokens[++index]?.value ?? '')

    result.push({ type: 'Pipe', value: '|' }, { type: 'Identifier', value: words.join(' ') })
  }

  return result
}

/** The library runs these statements without calling `evaluate`, unless their type is hidden. */
const wrapStatements = (node: Node): Node => {
  for (const block of ['body', 'alternate', 'defaultBlock'] as const) {
    if (block in node) node[block] = node[block].map(wrapStatements)
  }

  const isWrapped = ['If', 'For', 'Set'].includes(node.type)
  return isWrapped ? ({ type: 'Wrapped', statement: node } as Node) : node
}

/** Parses a template file, or else a string of a YAML file. Throws if it cannot. */
export const parseTemplate = (source: string, isFile: boolean): Node => {
  const text = source.replaceAll('\r\n', '\n')

  // The library removes one final newline.
  return wrapStatements(parse(adaptTokens(tokenize(`${adaptSource(text, isFile)}\n`))))
}

/** The lines in a loop or a macro, which can be written more than once. */
export const findRepeatedLines = (source: string): Set<number> => {
  const repeated = new Set<number>()
  let depth = 0

  for (const [index, text] of source.split('\n').entries()) {
    if (depth > 0) repeated.add(index + 1)
    for (const [, end] of text.matchAll(/\{%[-+]?\s{0,20}(end)?(?:for|macro)\b/g)) {
      depth += end ? -1 : 1
    }
  }

  return repeated
}
