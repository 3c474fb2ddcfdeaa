import { type Document, isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseAllDocuments, visit } from 'yaml'
import { BeyondLimit, checkNesting, limits } from '../limits.js'
import type { Siblings, SourceFile } from '../program.js'
import { isTemplate, linesOf, type Setting, templateReason } from './setting.js'

/** A place in a document. Aliases are followed only when they are read, so they cannot multiply the work. */
export class YamlValue {
  private readonly node: unknown
  constructor(
    node: unknown,
    private readonly source: { file: SourceFile; targets: ReadonlyMap<Node, Node | undefined>; lines: LineCounter },
    readonly line: number,
  ) {
    this.node = isAlias(node) ? source.targets.get(node) : node
  }

  private child(node: unknown, at: unknown): YamlValue {
    const offset = (at as Node | null)?.range?.[0]
    return new YamlValue(node, this.source, offset === undefined ? this.line : this.source.lines.linePos(offset).line)
  }

  /** The last entry of that name, or that of a merged mapping. A missing one has the line of its parent. */
  get(...path: string[]): YamlValue {
    return path.reduce<YamlValue>((parent, name) => parent.own(name) ?? parent.own('<<')?.own(name) ?? parent.child(undefined, null), this)
  }

  private own(name: string): YamlValue | undefined {
    const pair = isMap(this.node) ? this.node.items.findLast(({ key }) => isScalar(key) && key.value === name) : undefined
    return pair && this.child(pair.value, pair.key)
  }

  get entries(): [string, YamlValue][] {
    return isMap(this.node) ? this.node.items.map(({ key, value }) => [String(key), this.child(value, key)]) : []
  }

  get items(): YamlValue[] {
    return isSeq(this.node) ? this.node.items.map((item) => this.child(item, item)) : []
  }

  /** As it is written, except that null is undefined and the booleans of YAML 1.1, which Go reads, are `true` or `false`. */
  get text(): string | undefined {
    if (!isScalar(this.node)) return undefined
    const text = String(this.node.value ?? '')
    if (this.node.type !== 'PLAIN') return text
    if (/^(~|null|)$/i.test(text)) return undefined
    return /^(true|yes|on)$/i.test(text) ? 'true' : /^(false|no|off)$/i.test(text) ? 'false' : text
  }

  get setting(): Setting | undefined {
    return this.text === undefined ? undefined : { value: this.text, file: this.source.file, line: this.line }
  }
}

export interface YamlFile {
  documents: YamlValue[]
  /** The parser's message. */
  error?: Setting
}

/** Estimates the depth from indentation and brackets, because the parser needs long for a deep document. */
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
      if (targets.size > limits.aliases) throw new BeyondLimit(`it has more than ${limits.aliases} aliases`)
    },
  })
  return targets
}

/** Go's parser accepts some text that this one rejects. It rejects these too. */
const certainErrors = ['TAB_AS_INDENT', 'BLOCK_AS_IMPLICIT_KEY']

const parsed = new WeakMap<SourceFile, YamlFile & { isCertain?: boolean }>()

const parse = (file: SourceFile): YamlFile & { isCertain?: boolean } => {
  checkDepth(file)
  const lines = new LineCounter()
  const all = parseAllDocuments(file.text, { lineCounter: lines, uniqueKeys: false, prettyErrors: false, schema: 'failsafe' })
  const [error] = all.flatMap((document) => document.errors)
  if (!error)
    return {
      documents: all.map(
        (document) =>
          new YamlValue(
            document.contents,
            { file, targets: targetsIn(document), lines },
            lines.linePos(document.contents?.range[0] ?? 0).line,
          ),
      ),
    }
  const isCertain = certainErrors.includes(error.code)
  // Other messages can quote the file.
  return {
    documents: [],
    error: { value: isCertain ? error.message : error.code, file, line: lines.linePos(error.pos[0]).line },
    isCertain,
  }
}

/** The documents of a YAML or JSON file. Undefined, with a note, for a template and for what may or may not be valid. */
export const readYaml = (file: SourceFile, siblings: Siblings): YamlFile | undefined => {
  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)
  const result = parsed.get(file) ?? parse(file)
  parsed.set(file, result)
  if (result.error && !result.isCertain) return void siblings.skip(file, result.error.line, 'doctor cannot read this line as YAML')
  return result
}

/** Whether a document of the file, in YAML or JSON, can have one of these kinds. */
export const mentionsKind = ({ text }: SourceFile, kinds: string): boolean =>
  new RegExp(`(^\\uFEFF?kind *: *["']?|"kind" *: *")(${kinds})\\b`, 'm').test(text)
