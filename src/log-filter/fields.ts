import { filterText, hideData } from './text.js'
import { filterValue, hidden, isKnownWord, type PublicNames } from './tokens.js'

export type Field = [key: string, value: unknown]

const textKey = /^(?:msg|err|error|reason|level|logger|probeType|probeResult|status|phase|state)$/

const valueKey =
  /^(?:ts|time|took|duration|timeout|interval|path|address|endpoint|version|[a-z-]+-(?:duration|interval|dir|addr|version))$/

/** Keys whose value is kept whole, if it has the expected form. */
const identifiers: readonly { key: RegExp; form: RegExp }[] = [
  {
    key: /^(?:pod|node|nodeName|namespace|containerName|controller|lock|lease|service)$/,
    form: /^[a-z\d.-]+(?:\/[a-z\d.-]+)?$/,
  },
  {
    key: /^(?:podUID|containerID|(?:[a-z-]+-)?(?:member|peer|cluster|leader)-id)$/,
    form: /^[\da-f-]+$/,
  },
  {
    key: /^(?:ts|exitCode|attempt|(?:[a-z-]+-)?(?:index|term|revision|bytes))$/,
    form: /^-?[\d.]+$/,
  },
  { key: /^caller$/, form: /^[\w@./-]+\.go:\d+$/ },
]

const isKnownKey = (key: string): boolean => key.split(/-|(?<=[a-z])(?=[A-Z])/).every(isKnownWord)

const filterFieldValue = ([key, value]: Field, names: PublicNames): string => {
  if (typeof value === 'object') return hidden

  const text = String(value)
  if (identifiers.some((identifier) => identifier.key.test(key) && identifier.form.test(text))) {
    return text
  }
  // Kubernetes joins several errors as [first, second].
  if (key === 'err' && /^\[.*\]$/.test(text) && text.includes(', ')) {
    return `[${filterText(text.slice(1, -1), names)}]`
  }
  if (textKey.test(key)) return filterText(text, names)
  if (valueKey.test(key)) return filterValue(text, names) ?? hidden
  if (key === 'stacktrace') return text.match(/(?<=\/)\w+\.go:\d+$/gm)?.join(' ') ?? hidden

  return hideData(text)
}

/** Writes the fields of a structured log entry as key="value". Only listed keys keep a value. */
export const filterFields = (fields: Field[], names: PublicNames): string => {
  const known = fields.filter(([key]) => isKnownKey(key))
  const filtered = known.map(
    (field) => `${field[0]}=${JSON.stringify(filterFieldValue(field, names))}`,
  )

  return filtered.join(' ')
}

/** Decodes a string of Go's %q, as far as the filter needs its structure. */
export const unquote = (quoted: string): string =>
  quoted.slice(1, -1).replace(/\\(.)/g, (sequence, character: string) => {
    if (character === 'n') return '\n'
    return '"\\'.includes(character) ? character : sequence
  })

/** The length of the value at the start of `text`: up to a space outside of quotes and brackets. */
const measureValue = (text: string): number => {
  let depth = 0
  let isQuoted = false

  for (let index = 0; index < text.length; index++) {
    const character = text.charAt(index)
    if (character === '\\') index++
    else if (character === '"') isQuoted = !isQuoted
    else if (isQuoted) continue
    else if ('[{'.includes(character)) depth++
    else if (']}'.includes(character)) depth--
    else if (character === ' ' && depth === 0) return index
  }

  return text.length
}

/**
 * Reads the key=value pairs of klog and logrus. `rest` begins at the first text that is not one.
 */
export const parseFields = (text: string): { fields: Field[]; rest: string } => {
  const fields: Field[] = []
  let rest = text.trimStart()

  for (;;) {
    const [, key, tail = ''] = /^([\w.-]+)=(.*)$/s.exec(rest) ?? []
    if (key === undefined) return { fields, rest }

    const value = tail.slice(0, measureValue(tail))
    fields.push([key, /^".*"$/s.test(value) ? unquote(value) : value])
    rest = tail.slice(value.length).trimStart()
  }
}
