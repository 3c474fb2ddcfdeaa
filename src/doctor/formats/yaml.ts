// Reads YAML with line numbers for doctor. Kubernetes and etcd use Go's more lenient parser, so a
// syntax error is reported only if that parser would reject the file too.

import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseAllDocuments,
  visit,
  type YAMLError,
} from 'yaml'
import { memoizeWeakly } from '../../base/memoize.js'
import type { Siblings, SourceFile } from '../analyzer.js'
import type { Mistake } from '../finding.js'
import { checkNesting, InputLimitError, limits } from '../limits.js'
import {
  getSourceLines,
  isTemplate,
  locateSetting,
  type Setting,
  templateReason,
} from './setting.js'

/**
 * A YAML node with its line number. Aliases are followed only when they are read, so they cannot
 * multiply the work.
 */
export class YamlValue {
  private readonly node: unknown
  constructor(
    node: unknown,
    private readonly source: {
      file: SourceFile
      targets: ReadonlyMap<Node, Node | undefined>
      lines: LineCounter
    },
    readonly line: number,
  ) {
    this.node = isAlias(node) ? source.targets.get(node) : node
  }

  private child(node: unknown, positionNode: unknown): YamlValue {
    const offset = (positionNode as Node | null)?.range?.[0]
    return new YamlValue(
      node,
      this.source,
      offset === undefined ? this.line : this.source.lines.linePos(offset).line,
    )
  }

  /**
   * Looks up a path of keys, also in merged mappings (`<<`). The last duplicate key wins. A missing
   * key yields an empty value on its parent's line.
   */
  get(...path: string[]): YamlValue {
    return path.reduce<YamlValue>(
      (parent, name) =>
        parent.getEntry(name) ??
        parent.getEntry('<<')?.getEntry(name) ??
        parent.child(undefined, null),
      this,
    )
  }

  private getEntry(name: string): YamlValue | undefined {
    const pair = isMap(this.node)
      ? this.node.items.findLast(({ key }) => isScalar(key) && key.value === name)
      : undefined
    return pair && this.child(pair.value, pair.key)
  }

  get entries(): [string, YamlValue][] {
    return isMap(this.node)
      ? this.node.items.map(({ key, value }) => [String(key), this.child(value, key)])
      : []
  }

  get items(): YamlValue[] {
    return isSeq(this.node) ? this.node.items.map((item) => this.child(item, item)) : []
  }

  /**
   * The scalar as written. Null becomes undefined, and YAML 1.1 booleans, which Go accepts, become
   * `true` or `false`.
   */
  get text(): string | undefined {
    if (!isScalar(this.node)) return undefined

    const text = String(this.node.value ?? '')
    if (this.node.type !== 'PLAIN') return text
    if (/^(~|null|)$/i.test(text)) return undefined
    if (/^(true|yes|on)$/i.test(text)) return 'true'
    if (/^(false|no|off)$/i.test(text)) return 'false'
    return text
  }

  get setting(): Setting | undefined {
    return this.text === undefined
      ? undefined
      : { value: this.text, file: this.source.file, line: this.line }
  }
}

export interface YamlFile {
  documents: YamlValue[]
  /** The syntax error. `documents` is still filled if the only error is text after a value. */
  error?: Setting
}

/**
 * Throws InputLimitError for deep nesting, on which the parser is slow. The depth is estimated from
 * indentation and brackets.
 */
const checkDepth = (file: SourceFile): void => {
  const indents: number[] = []
  let bracketDepth = 0
  for (const line of getSourceLines(file)) {
    const prefix = /^ *(?:[-?:] +)*/.exec(line)?.[0] ?? ''
    if (/^\s*(#|$)/.test(line)) continue

    while ((indents.at(-1) ?? -1) >= prefix.length) indents.pop()
    indents.push(prefix.length)
    checkNesting(indents.length + (prefix.match(/\S/g)?.length ?? 0))
    for (const [bracket] of line.matchAll(/[[\]{}]/g)) {
      bracketDepth = Math.max(0, bracketDepth + ('[{'.includes(bracket) ? 1 : -1))
      checkNesting(bracketDepth)
    }
  }
}

/** Maps each alias to its anchored node, in one pass. */
const resolveAliases = (document: Document): Map<Node, Node | undefined> => {
  const anchors = new Map<string, Node>()
  const targets = new Map<Node, Node | undefined>()
  visit(document, {
    Node: (_, node) => {
      if (isAlias(node)) targets.set(node, anchors.get(node.source))
      else if (node.anchor) anchors.set(node.anchor, node)
      if (targets.size > limits.aliases) {
        throw new InputLimitError(`it has more than ${limits.aliases} aliases`)
      }
    },
  })

  return targets
}

const errorDescriptions: Partial<Record<YAMLError['code'], string>> = {
  TAB_AS_INDENT: 'a tab indents the line',
  BLOCK_AS_IMPLICIT_KEY: 'the indentation is wrong, or a value without quotes contains ": "',
  BAD_INDENT: 'the indentation is wrong',
  MULTILINE_IMPLICIT_KEY: 'a colon with a space after it is missing, or the indentation is wrong',
  MISSING_CHAR: 'a colon with a space after it is missing, or the indentation is wrong',
  UNEXPECTED_TOKEN: 'text follows a complete value, or the indentation is wrong',
  BAD_DQ_ESCAPE: 'a backslash in double quotes begins no escape',
  BAD_SCALAR_START: 'a value begins with a character that needs quotes',
}

/**
 * Go's parser needs no space before a comment, so this error is ignored.
 */
const isCommentWithoutSpace = ({ message }: YAMLError): boolean =>
  message.startsWith('Comments must be separated')

// Go accepts any indentation within quotes and brackets, so these errors need a second check.
const isOpenQuote = ({ message }: YAMLError): boolean => /^Missing closing .quote/.test(message)
const isOpenBracket = ({ message }: YAMLError): boolean => /^Flow (map|sequence)/.test(message)

const closesBracket = (rest: string): boolean => {
  let depth = 0
  for (const [bracket] of rest.matchAll(/[[\]{}]/g)) {
    depth += '[{'.includes(bracket) ? 1 : -1
    if (depth < 0) return true
  }

  return false
}

/**
 * Describes an error that Go's parser also rejects. Returns undefined if Go may accept the text, or
 * if placeholders are still to be filled in.
 */
const describeYamlError = (
  file: SourceFile,
  firstError: YAMLError,
  errors: readonly YAMLError[],
  lines: LineCounter,
): string | undefined => {
  const [from = 1, to = 1] = firstError.pos.map((offset) => lines.linePos(offset).line)
  const nearbyLines = getSourceLines(file).slice(Math.max(0, from - 2), to + 1)
  const isNearPlaceholder = nearbyLines.some((line) =>
    /^[^#]*([$<`]|%[s(A-Z]|@\w+@|__\w+__)/.test(line),
  )
  if (isNearPlaceholder || /^[ \t-]*(\.\.\.|…)/m.test(file.text)) return undefined

  const unclosedError = errors.find((error) => isOpenQuote(error) || isOpenBracket(error))
  if (!unclosedError || unclosedError.pos[0] > firstError.pos[1] + 1) {
    return errorDescriptions[firstError.code]
  }

  const rest = file.text.slice(unclosedError.pos[0])
  if (isOpenBracket(unclosedError)) {
    return closesBracket(rest) ? undefined : 'a bracket is not closed'
  }

  const end = rest.indexOf(unclosedError.message.includes('"') ? '"' : "'")
  return end < 0 || /^[^\\]["']\w/.test(rest.slice(end - 1, end + 2))
    ? 'a quote is not closed'
    : undefined
}

/** The parser reports an unclosed quote or bracket where it gives up. This finds where it opens. */
const findErrorOffset = ({ text }: SourceFile, error: YAMLError): number => {
  const findLast = (...characters: string[]): number =>
    Math.max(0, ...characters.map((character) => text.lastIndexOf(character, error.pos[0] - 1)))

  if (isOpenQuote(error)) return findLast(error.message.includes('"') ? '"' : "'")
  if (isOpenBracket(error)) return findLast('[', '{')
  return error.pos[0]
}

/** The value of `error` is empty if the file may be valid. */
const parse = (file: SourceFile): YamlFile => {
  checkDepth(file)
  const lines = new LineCounter()
  const parsedDocuments = parseAllDocuments(file.text, {
    lineCounter: lines,
    uniqueKeys: false,
    prettyErrors: false,
    schema: 'failsafe',
  })

  const getLineNumber = (offset = 0): number => lines.linePos(offset).line
  const errors = parsedDocuments
    .flatMap((document) => document.errors)
    .filter((error) => !isCommentWithoutSpace(error))
    .sort((a, b) => a.pos[0] - b.pos[0])
  const [firstError] = errors

  const error = firstError && {
    value: describeYamlError(file, firstError, errors, lines) ?? '',
    file,
    line: getLineNumber(findErrorOffset(file, firstError)),
  }

  const isReadable = errors.every(({ message }) =>
    /^Unexpected \S+ (token )?at node end/.test(message),
  )

  const documents = (isReadable ? parsedDocuments : []).map(
    (document) =>
      new YamlValue(
        document.contents,
        { file, targets: resolveAliases(document), lines },
        getLineNumber(document.contents?.range[0]),
      ),
  )

  return error ? { documents, error } : { documents }
}

const parseOnce = memoizeWeakly(parse)

export const toYamlMistake = (error: Setting): Mistake => ({
  ...locateSetting(error),
  message: `This is not valid YAML: ${error.value}.`,
  consequence: 'The component that reads this file rejects it.',
  harm: 'cannot-start',
  correction: [
    '# Write KEY: VALUE, indent the keys of one level with the same spaces, and begin a remark with #.',
  ],
})

/**
 * Parses a YAML or JSON file. A template, or a file whose validity is uncertain, is reported as
 * skipped and yields undefined.
 */
export const readYaml = (file: SourceFile, siblings: Siblings): YamlFile | undefined => {
  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)

  const result = parseOnce(file)
  if (result.error?.value === '') {
    return void siblings.skip(file, result.error.line, 'doctor cannot read this line as YAML')
  }

  return result
}

/** Whether a document of the file, in YAML or JSON, can have one of these kinds. */
export const mentionsKind = ({ text }: SourceFile, kinds: string): boolean =>
  new RegExp(`(^kind *: *["']?|"kind" *: *")(${kinds})\\b`, 'm').test(text)
