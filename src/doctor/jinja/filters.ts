// The filters of Jinja and Ansible that the library lacks, or applies differently. With any other
// filter, such as a plugin of the repository, the result is unknown.

import { isIP } from 'node:net'
import { posix } from 'node:path'
import { stringify } from 'yaml'
import { checkLength } from './budget.js'
import { applyTest, compareValues, toRegExp } from './tests.js'
import {
  contains,
  getMember,
  isTruthy,
  type Mapping,
  requireKnown,
  toEntries,
  toItems,
  toKnownText,
  toText,
  type Value,
} from './values.js'

/** `options` are the keyword arguments. */
export type Filter = (value: Value, args: Value[], options: Mapping) => Value

/** Follows a path such as `ansible_default_ipv4.address`. */
const getAttribute = (value: Value, path: Value): Value =>
  path === undefined ? value : toKnownText(path).split('.').reduce<Value>(getMember, value)

const withDefault: Filter = (value, [fallback = '', replacesFalse], options) => {
  if (value === undefined) return fallback
  return (replacesFalse ?? options.get('boolean')) && !isTruthy(value) ? fallback : value
}

const map: Filter = (value, [name, ...args], options) => {
  if (name === undefined) {
    return toItems(value).map(
      (item) => getAttribute(item, options.get('attribute')) ?? options.get('default'),
    )
  }

  const filter = filters.get(toKnownText(name).replace(/^.*\./, ''))
  if (!filter) throw new TypeError('the filter is not supported')

  return toItems(value).map((item) => filter(item, args, options))
}

const select = (value: Value, [path, test, ...args]: Value[], expected: boolean): Value[] =>
  toItems(value).filter(
    (item) => applyTest(toKnownText(test ?? 'truthy'), getAttribute(item, path), args) === expected,
  )

export const join = (items: readonly Value[], separator: Value): string => {
  const texts = items.map(toText)
  const gap = toText(separator)
  checkLength(texts.reduce((sum, { length }) => sum + length + gap.length, 0))

  return texts.join(gap)
}

const unique = (items: readonly Value[]): Value[] => [
  ...new Map(items.map((item) => [toText(item), item])).values(),
]

const sort: Filter = (value, [isReversed], options) => {
  const getKey = (item: Value): Value => {
    const key = getAttribute(item, options.get('attribute'))
    return typeof key === 'string' ? key.toLowerCase() : key
  }
  const direction = (isReversed ?? options.get('reverse')) ? -1 : 1

  return toItems(value).sort((a, b) => direction * compareValues(getKey(a), getKey(b)))
}

const merge = (base: Value, override: Value, isRecursive: boolean): Mapping => {
  const result = new Map(toEntries(base))
  for (const [key, value] of toEntries(override)) {
    const isNested = isRecursive && value instanceof Map && result.get(key) instanceof Map
    result.set(key, isNested ? merge(result.get(key), value, true) : value)
  }

  return result
}

const flatten = (value: Value, levels: number): Value[] =>
  toItems(value).flatMap((item) =>
    Array.isArray(item) && levels > 0 ? flatten(item, levels - 1) : [item],
  )

/** These patterns match the same, whatever the unknown parts of a text are. */
const wholeTextPattern = /^(\^|\$|\^\(\.[*+]\)\$?)$/

const replaceMatches: Filter = (value, [pattern, replacement = ''], options) => {
  const text = wholeTextPattern.test(toText(pattern)) ? toText(value) : toKnownText(value)
  const flags = `g${options.get('ignorecase') ? 'i' : ''}${options.get('multiline') ? 'm' : ''}`
  const template = toText(replacement)
    .replaceAll('$', '$$$$')
    .replace(/\\(\d)|\\g<(\d)>/g, '$$0$1$2')
    .replace(/\\g(<\w+>)/g, '$$$1')

  checkLength(text.length * template.length)
  return text.replace(toRegExp(pattern, flags), template)
}

const toJson = (value: Value): string => {
  if (Array.isArray(value)) return `[${value.map(toJson).join(', ')}]`
  if (!(value instanceof Map)) return JSON.stringify(requireKnown(value))

  const entries = toEntries(value).map(([key, item]) => `${toJson(key)}: ${toJson(item)}`)
  return `{${entries.join(', ')}}`
}

export const toYaml = (value: Value, indent = 2): string =>
  stringify(requireKnown(value), {
    compat: 'yaml-1.1',
    indent,
    indentSeq: false,
    lineWidth: 0,
    sortMapEntries: true,
    aliasDuplicateObjects: false,
  })

const indentLines: Filter = (value, [width, indentsFirst], options) => {
  const spaces = ' '.repeat(Math.min(Number(width ?? options.get('width') ?? 4), 100))
  const firstIndent = (indentsFirst ?? options.get('first')) ? spaces : ''

  return firstIndent + toText(value).replace(/\n(?=.)/g, `\n${spaces}`)
}

/** Python's `%`, for `%s` and `%d`. */
export const formatText = (format: Value, args: readonly Value[]): string => {
  const remaining = [...args]
  return toText(format).replace(/%(.)/g, (_, kind: string) => {
    if (!'sd%'.includes(kind)) throw new TypeError('the format is not supported')
    return kind === '%' ? '%' : toText(remaining.shift())
  })
}

const filtersByName: Readonly<Record<string, Filter>> = {
  default: withDefault,
  d: withDefault,
  mandatory: (value) => value,
  ternary: (value, [ifTrue, ifFalse]) => (isTruthy(value) ? ifTrue : ifFalse),
  bool: (value) => /^(true|yes|on|1)$/i.test(toKnownText(value)),
  int: (value, [fallback = 0]) => {
    const number = Math.trunc(Number(requireKnown(value)))
    return Number.isNaN(number) ? fallback : number
  },

  string: toText,
  trim: (value) => toText(value).trim(),
  lower: (value) => toKnownText(value).toLowerCase(),
  upper: (value) => toKnownText(value).toUpperCase(),
  quote: (value) => {
    const text = toKnownText(value)
    return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'"'"'`)}'`
  },
  split: (value, [separator]) =>
    separator === undefined
      ? toKnownText(value).split(/\s+/).filter(Boolean)
      : toKnownText(value).split(toKnownText(separator)),
  replace: (value, [from, to]) => join(toKnownText(value).split(toKnownText(from)), to),
  regex_replace: replaceMatches,
  format: formatText,
  indent: indentLines,
  comment: (value) => `#\n${toText(value).replace(/^/gm, '# ')}\n#`,
  basename: (value) => posix.basename(toKnownText(value)),
  dirname: (value) => posix.dirname(toKnownText(value)),
  ipwrap: (value) => (isIP(toText(value)) === 6 ? `[${value}]` : value),
  to_json: toJson,
  to_nice_yaml: (value, [indent], options) =>
    toYaml(value, Number(indent ?? options.get('indent') ?? 4)),

  list: toItems,
  first: (value) => toItems(value)[0],
  last: (value) => toItems(value).at(-1),
  length: (value) => toItems(value).length,
  count: (value) => toItems(value).length,
  min: (value) => toItems(value).sort(compareValues)[0],
  max: (value) => toItems(value).sort(compareValues).at(-1),
  join: (value, [separator = ''], options) => {
    const items = toItems(value).map((item) => getAttribute(item, options.get('attribute')))
    return join(items, separator)
  },
  map,
  extract: (key, [container, path = []]) =>
    [key, ...(Array.isArray(path) ? path : [path])].reduce<Value>(getMember, container),
  select: (value, args) => select(value, [undefined, ...args], true),
  reject: (value, args) => select(value, [undefined, ...args], false),
  selectattr: (value, args) => select(value, args, true),
  rejectattr: (value, args) => select(value, args, false),
  sort,
  flatten: (value, [levels], options) =>
    flatten(value, Number(levels ?? options.get('levels') ?? Number.POSITIVE_INFINITY)),
  unique: (value) => unique(toItems(value)),
  union: (value, [other]) => unique([...toItems(value), ...toItems(other)]),
  intersect: (value, [other]) => unique(toItems(value).filter((item) => contains(other, item))),
  difference: (value, [other]) => unique(toItems(value).filter((item) => !contains(other, item))),

  combine: (value, others, options) =>
    others.reduce((base, other) => merge(base, other, options.get('recursive') === true), value),
  dict2items: (mapping) =>
    toEntries(mapping).map(([key, value]) => new Map(Object.entries({ key, value }))),
}

export const filters: ReadonlyMap<string, Filter> = new Map(Object.entries(filtersByName))
