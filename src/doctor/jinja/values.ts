// The values of Jinja templates, with Python's rules for truth, equality and printing. A value that
// only a run of Ansible would show is unknown: a string in which a marker stands for that part.

export type Value = undefined | null | boolean | number | string | Value[] | Mapping
export type Mapping = Map<string, Value>

/** A mapping that computes each value when it is read, such as `hostvars`. It lists no keys. */
export class LazyMapping extends Map<string, Value> {
  constructor(
    readonly name: string,
    private readonly compute: (key: string) => Value,
  ) {
    super()
  }

  override get(key: string): Value {
    return this.compute(key)
  }

  override has(key: string): boolean {
    return this.compute(key) !== undefined
  }
}

/** Ends the evaluation of an expression that needs an unknown value. */
export class UnknownValueError extends Error {
  constructor(readonly variable: string) {
    super(`${variable} is unknown`)
  }
}

// The markers are characters for private use.
const unknownPattern = /\uE002([^\uE003]*)\uE003/
const wholeUnknownPattern = /^\uE002([^\uE003]*)\uE003$/

export const unknown = (name: string): string =>
  `\uE002${name.replace(/[^\w.-]+/g, '_').slice(0, 200)}\uE003`

/** The name of the first unknown part of a string. */
export const findUnknownName = (value: Value): string | undefined =>
  typeof value === 'string' ? unknownPattern.exec(value)?.[1] : undefined

export const isWhollyUnknown = (value: Value): boolean =>
  typeof value === 'string' && wholeUnknownPattern.test(value)

/** Writes each unknown part as `{{ name }}`, which doctor's readers know as a placeholder. */
export const withPlaceholders = (text: string): string =>
  text.replace(new RegExp(unknownPattern, 'g'), '{{ $1 }}')

/** Throws if the value itself is unknown. The items of a list or mapping may be. */
export const requireKnown = <Known extends Value>(value: Known): Known => {
  const name = value instanceof LazyMapping ? value.name : findUnknownName(value)
  if (name !== undefined) throw new UnknownValueError(name)
  if (value === undefined) throw new TypeError('a value is undefined')

  return value
}

export const isTruthy = (value: Value): boolean => {
  requireKnown(value)
  if (value instanceof Map) return value.size > 0

  return Array.isArray(value) ? value.length > 0 : Boolean(value)
}

/** What a loop over the value yields. */
export const toItems = (value: Value): Value[] => {
  requireKnown(value)
  if (value instanceof Map) return [...value.keys()]
  if (typeof value === 'string' || Array.isArray(value)) return [...value]

  throw new TypeError('a value is not iterable')
}

export const toEntries = (value: Value): [string, Value][] => {
  requireKnown(value)
  if (value instanceof Map) return [...value]

  throw new TypeError('a value is not a mapping')
}

export const areEqual = (a: Value, b: Value): boolean => {
  requireKnown(a)
  requireKnown(b)

  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, index) => areEqual(item, b[index]))
  }
  if (a instanceof Map && b instanceof Map) {
    const hasEntry = ([key, item]: [string, Value]): boolean =>
      b.has(key) && areEqual(item, b.get(key))
    return a.size === b.size && [...a].every(hasEntry)
  }

  return a === b
}

/** Python's `item in container`. */
export const contains = (container: Value, item: Value): boolean => {
  if (container instanceof Map) return container.has(toKnownText(item))
  if (typeof container === 'string') return requireKnown(container).includes(toKnownText(item))

  return toItems(container).some((other) => areEqual(item, other))
}

const toLiteral = (value: Value): string =>
  typeof value === 'string' ? `'${value}'` : toText(value)

/** Python's `str`. It keeps unknown parts. */
export const toText = (value: Value): string => {
  if (typeof value === 'string') return value
  if (typeof value === 'number') return String(value)
  if (typeof value === 'boolean') return value ? 'True' : 'False'
  if (value === null) return 'None'
  if (Array.isArray(value)) return `[${value.map(toLiteral).join(', ')}]`

  const entries = toEntries(value).map(([key, item]) => `'${key}': ${toLiteral(item)}`)
  return `{${entries.join(', ')}}`
}

export const toKnownText = (value: Value): string => requireKnown(toText(value))

/** `container[key]`. A part of an unknown value is unknown too. */
export const getMember = (container: Value, key: Value): Value => {
  const name = toKnownText(key)
  if (container instanceof Map) return container.get(name)
  if (isWhollyUnknown(container)) return unknown(`${findUnknownName(container)}.${name}`)

  const isSequence = typeof container === 'string' || Array.isArray(container)
  return isSequence && /^-?\d+$/.test(name) ? requireKnown(container).at(Number(name)) : undefined
}
