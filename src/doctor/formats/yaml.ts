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
import type { Mistake } from '../finding.js'
import { BeyondLimit, checkNesting, limits } from '../limits.js'
import type { Siblings, SourceFile } from '../program.js'
import { isTemplate, linesOf, placeOfSetting, type Setting, templateReason } from './setting.js'

/**
 * A place in a document. Aliases are followed only when they are read, so they cannot multiply the
 * work.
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

  private child(node: unknown, at: unknown): YamlValue {
    const offset = (at as Node | null)?.range?.[0]
    return new YamlValue(
      node,
      this.source,
      offset === undefined ? this.line : this.source.lines.linePos(offset).line,
    )
  }

  /**
   * The last entry of that name, or that of a merged mapping. A missing one has the line of its
   * parent.
   */
  get(...path: string[]): YamlValue {
    return path.reduce<YamlValue>(
      (parent, name) =>
        parent.own(name) ?? parent.own('<<')?.own(name) ?? parent.child(undefined, null),
      this,
    )
  }

  private own(name: string): YamlValue | undefined {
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
   * As it is written, except that null is undefined and the booleans of YAML 1.1, which Go reads,
   * are `true` or `false`.
   */
  get text(): string | undefined {
    if (!isScalar(this.node)) return undefined

    const text = String(this.node.value ?? '')
    if (this.node.type !== 'PLAIN') return text
    if (/^(~|null|)$/i.test(text)) return undefined

    return /^(true|yes|on)$/i.test(text) ? 'true' : /^(false|no|off)$/i.test(text) ? 'false' : text
  }

  get setting(): Setting | undefined {
    return this.text === undefined
      ? undefined
      : { value: this.text, file: this.source.file, line: this.line }
  }
}

export interface YamlFile {
  documents: YamlValue[]
  /** What is wrong. There are documents despite it if it only adds text after a value. */
  error?: Setting
}

/**
 * Estimates the depth from indentation and brackets, because the parser needs long for a deep
 * document.
 */
const checkDepth = (file: SourceFile): void => {
  const indents: number[] = []
  let brackets = 0
  for (const line of linesOf(file)) {
    const lead = /^ *(?:[-?:] +)*/.exec(line)?.[0] ?? ''
    if (/^\s*(#|$)/.test(line)) continue

    while ((indents.at(-1) ?? -1) >= lead.length) indents.pop()
    indents.push(lead.length)
    checkNesting(indents.length + (lead.match(/\S/g)?.length ?? 0))
    for (const [bracket] of line.matchAll(/[[\]{}]/g)) {
      brackets = Math.max(0, brackets + ('[{'.includes(bracket) ? 1 : -1))
      checkNesting(brackets)
    }
  }
}

/** What each alias stands for, in one pass. */
const targetsIn = (document: Document): Map<Node, Node | undefined> => {
  const [anchors, targets] = [new Map<string, Node>(), new Map<Node, Node | undefined>()]
  visit(document, {
    Node: (_, node) => {
      if (isAlias(node)) targets.set(node, anchors.get(node.source))
      else if (node.anchor) anchors.set(node.anchor, node)
      if (targets.size > limits.aliases) {
        throw new BeyondLimit(`it has more than ${limits.aliases} aliases`)
      }
    },
  })

  return targets
}

const faults: Partial<Record<YAMLError['code'], string>> = {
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
 * Go's parser needs no space before a comment, and accepts any indentation within quotes and
 * brackets.
 */
const isCommentWithoutSpace = ({ message }: YAMLError): boolean =>
  message.startsWith('Comments must be separated')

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
 * What Go's parser rejects too. Undefined if it may accept the text, or if a script or a reader
 * still has to fill in the place.
 */
const faultOf = (
  file: SourceFile,
  first: YAMLError,
  all: readonly YAMLError[],
  lines: LineCounter,
): string | undefined => {
  const [from = 1, to = 1] = first.pos.map((offset) => lines.linePos(offset).line)
  const near = linesOf(file).slice(Math.max(0, from - 2), to + 1)
  if (
    near.some((line) => /^[^#]*([$<`]|%[s(A-Z]|@\w+@|__\w+__)/.test(line)) ||
    /^[ \t-]*(\.\.\.|…)/m.test(file.text)
  ) {
    return undefined
  }

  const open = all.find((error) => isOpenQuote(error) || isOpenBracket(error))
  if (!open || open.pos[0] > first.pos[1] + 1) return faults[first.code]

  const rest = file.text.slice(open.pos[0])
  if (isOpenBracket(open)) return closesBracket(rest) ? undefined : 'a bracket is not closed'

  const end = rest.indexOf(open.message.includes('"') ? '"' : "'")
  return end < 0 || /^[^\\]["']\w/.test(rest.slice(end - 1, end + 2))
    ? 'a quote is not closed'
    : undefined
}

/** The parser reports a quote or bracket where it gives up, not where that opens. */
const startOf = ({ text }: SourceFile, error: YAMLError): number => {
  const marks = isOpenQuote(error)
    ? [error.message.includes('"') ? '"' : "'"]
    : isOpenBracket(error)
      ? ['[', '{']
      : []

  return marks.length > 0
    ? Math.max(0, ...marks.map((mark) => text.lastIndexOf(mark, error.pos[0] - 1)))
    : error.pos[0]
}

const parsed = new WeakMap<SourceFile, YamlFile>()

/** The value of `error` is empty if the file may be valid. */
const parse = (file: SourceFile): YamlFile => {
  checkDepth(file)
  const lines = new LineCounter()
  const all = parseAllDocuments(file.text, {
    lineCounter: lines,
    uniqueKeys: false,
    prettyErrors: false,
    schema: 'failsafe',
  })

  const lineAt = (offset = 0): number => lines.linePos(offset).line
  const errors = all
    .flatMap((document) => document.errors)
    .filter((error) => !isCommentWithoutSpace(error))
    .sort((a, b) => a.pos[0] - b.pos[0])
  const [first] = errors

  const error = first && {
    value: faultOf(file, first, errors, lines) ?? '',
    file,
    line: lineAt(startOf(file, first)),
  }

  const isReadable = errors.every(({ message }) =>
    /^Unexpected \S+ (token )?at node end/.test(message),
  )

  const documents = (isReadable ? all : []).map(
    (document) =>
      new YamlValue(
        document.contents,
        { file, targets: targetsIn(document), lines },
        lineAt(document.contents?.range[0]),
      ),
  )

  return error ? { documents, error } : { documents }
}

export const yamlMistake = (error: Setting): Mistake => ({
  ...placeOfSetting(error),
  message: `This is not valid YAML: ${error.value}.`,
  consequence: 'The program that reads this file rejects it.',
  harm: 'cannot-start',
  correction: [
    '# Write KEY: VALUE, indent the keys of one level with the same spaces, and begin a remark with #.',
  ],
})

/**
 * The documents of a YAML or JSON file. Undefined, with a note, for a template and for what may or
 * may not be valid.
 */
export const readYaml = (file: SourceFile, siblings: Siblings): YamlFile | undefined => {
  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)

  const result = parsed.get(file) ?? parse(file)
  parsed.set(file, result)
  if (result.error?.value === '') {
    return void siblings.skip(file, result.error.line, 'doctor cannot read this line as YAML')
  }

  return result
}

/** Whether a document of the file, in YAML or JSON, can have one of these kinds. */
export const mentionsKind = ({ text }: SourceFile, kinds: string): boolean =>
  new RegExp(`(^\\uFEFF?kind *: *["']?|"kind" *: *")(${kinds})\\b`, 'm').test(text)
