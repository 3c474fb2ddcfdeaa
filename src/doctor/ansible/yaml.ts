// Reads the YAML of playbooks, inventories and variables into template values, and remembers the
// lines of each entry.

import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument } from 'yaml'
import { type Mapping, unknown, type Value } from '../jinja/values.js'
import { checkNesting, InputLimitError, limits } from '../limits.js'

/** Where the value of a mapping's entry is written. */
export interface LineRange {
  first: number
  last: number
  /** True for a literal block, whose lines are those of the file. */
  keepsLines: boolean
}

const ranges = new WeakMap<Mapping, Map<string, LineRange>>()

export const findLineRange = (mapping: Mapping, key: string): LineRange | undefined =>
  ranges.get(mapping)?.get(key)

export const asMapping = (value: Value): Mapping => (value instanceof Map ? value : new Map())

/** Ansible accepts a single value in place of most lists. */
export const asList = (value: Value): Value[] => {
  if (value === undefined || value === null) return []
  return Array.isArray(value) ? value : [value]
}

/** The types that PyYAML gives to a scalar without quotes. */
const parsePlainScalar = (text: string): Value => {
  if (/^(~|null|)$/i.test(text)) return null
  if (/^(true|yes|on)$/i.test(text)) return true
  if (/^(false|no|off)$/i.test(text)) return false
  if (/^0[0-7]{1,15}$/.test(text)) return Number.parseInt(text, 8)
  if (/^0x[\da-fA-F]{1,12}$/.test(text)) return Number(text)

  return /^-?(0|[1-9]\d{0,14})(\.\d*[1-9])?$/.test(text) ? Number(text) : text
}

const parseStrictly = (
  text: string,
): { root: Node | null; lineCounter: LineCounter } | undefined => {
  const lineCounter = new LineCounter()
  const options = { lineCounter, schema: 'failsafe', uniqueKeys: false, prettyErrors: false }
  const { contents, errors } = parseDocument(text, options)

  const isValid = errors.every(({ message }) => message.startsWith('Comments must be separated'))
  return isValid ? { root: contents, lineCounter } : undefined
}

/** The first line that Ansible would not accept, if there is one. */
export const findInvalidYamlLine = (text: string): number | undefined =>
  parseAnsibleYaml(text) === undefined
    ? parseDocument(text, { schema: 'failsafe', uniqueKeys: false }).errors[0]?.linePos?.[0].line
    : undefined

/** PyYAML accepts any indentation within quotes and brackets. */
const indentContinuations = (text: string): string =>
  text.replace(/([\\,]\r?\n|\n(?=[ \t]*[\]}]))[ \t]*/g, `$1${' '.repeat(24)}`)

/** Undefined if the text is not valid YAML. Throws InputLimitError. */
export const parseAnsibleYaml = (text: string): Value => {
  const document = parseStrictly(text) ?? parseStrictly(indentContinuations(text))
  if (!document) return undefined

  const { root, lineCounter } = document
  const anchors = new Map<string, Value>()
  let aliasCount = 0

  const getRange = (node: Node): LineRange => {
    const [start = 0, end = 0] = node.range ?? []
    const type = isScalar(node) ? node.type : undefined
    const first = lineCounter.linePos(start).line + (type?.startsWith('BLOCK') ? 1 : 0)
    const last = Math.max(first, lineCounter.linePos(end - 1).line)

    return { first, last, keepsLines: type === 'BLOCK_LITERAL' }
  }

  const convertMapping = (pairs: { key: unknown; value: unknown }[], depth: number): Mapping => {
    const mapping: Mapping = new Map()
    const lines = new Map<string, LineRange>()
    ranges.set(mapping, lines)

    for (const pair of pairs) {
      const key = String(pair.key)
      const value = convert(pair.value as Node | null, depth + 1)
      if (key === '<<') {
        const merged = asList(value).flatMap((other) => [...asMapping(other)])
        for (const [name, item] of merged) if (!mapping.has(name)) mapping.set(name, item)
      } else {
        mapping.set(key, value)
        if (pair.value) lines.set(key, getRange(pair.value as Node))
      }
    }

    return mapping
  }

  const convertContent = (node: Node | null, depth: number): Value => {
    if (isMap(node)) return convertMapping(node.items, depth)
    if (isSeq(node)) return node.items.map((item) => convert(item as Node, depth + 1))
    if (!isScalar(node)) return null
    if (node.tag === '!vault' || node.tag === '!unsafe') return unknown('value')

    const scalar = String(node.value ?? '')
    return node.type === 'PLAIN' ? parsePlainScalar(scalar) : scalar
  }

  const convert = (node: Node | null, depth: number): Value => {
    checkNesting(depth)
    if (isAlias(node)) {
      if (++aliasCount <= limits.aliases) return anchors.get(node.source)
      throw new InputLimitError(`it has more than ${limits.aliases} aliases`)
    }

    const value = convertContent(node, depth)
    if (node?.anchor) anchors.set(node.anchor, value)
    return value
  }

  return convert(root, 0)
}
