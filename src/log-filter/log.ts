import { discardError } from '../base/trace.js'
import { type Field, filterFields, parseFields, unquote } from './fields.js'
import { filterText, hideData } from './text.js'
import type { PublicNames } from './tokens.js'

/** What the container runtime, or `journalctl --output short-iso`, writes before a line. */
const envelope =
  /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+) (?:std(?:out|err) [FP]|[\w.-]+ [\w.()-]+(?:\[\d+\])?:)(?: |$)/

const klogHeader = /^[IWEF]\d{4} [\d:.]+ +\d+ [\w.-]+\.go:\d+\] /
const stackFrame = /^\s+\S*\/(\w+\.go:\d+)(?: \+0x[\da-f]+)?$/

const parseJson = (line: string): Field[] | undefined => {
  try {
    return Object.entries(JSON.parse(line))
  } catch (error) {
    discardError(error)
    // A truncated entry. The caller hides it.
    return undefined
  }
}

const filterPairs = (text: string, names: PublicNames): string => {
  const { fields, rest } = parseFields(text)
  const filtered = filterFields(fields, names)

  return rest === '' ? filtered : `${filtered} ${hideData(rest)}`
}

const filterKlog = (entry: string, names: PublicNames): string => {
  const [message] = /^"(?:[^"\\]|\\.)*"(?=$| [\w.-]+=)/.exec(entry) ?? []
  if (message === undefined) return filterText(entry, names)

  return `"${filterText(unquote(message), names)}" ${filterPairs(entry.slice(message.length), names)}`.trimEnd()
}

const filterEntry = (entry: string, names: PublicNames): string => {
  const [header] = klogHeader.exec(entry) ?? []
  if (header !== undefined) return header + filterKlog(entry.slice(header.length), names)

  if (entry.startsWith('time="')) return filterPairs(entry, names)
  if (/^\{"(?:level|ts)":/.test(entry)) {
    const fields = parseJson(entry)
    return fields ? filterFields(fields, names) : hideData(entry)
  }

  const [, frame] = stackFrame.exec(entry) ?? []
  if (frame !== undefined) return `\t${frame}`

  // klog indents the lines of a multi-line value, and continues with the next key after " >".
  if (/^ >(?: |$)/.test(entry)) return ` > ${filterPairs(entry.slice(2), names)}`
  if (/^\s/.test(entry)) return `\t${hideData(entry)}`

  return filterText(entry, names)
}

/**
 * Reduces each line of a component's log to what is known to be safe: time, level, source, the
 * fields of `filterFields` and the text of `filterText`. Reads klog, zap, logrus and plain text,
 * bare or as the container runtime and journalctl write them. The number of lines stays the same.
 */
export const filterLog = (log: string, names: PublicNames = new Set()): string => {
  let continuesLine = false

  const lines = log.split('\n').map((line) => {
    const [prefix = ''] = envelope.exec(line) ?? []
    const entry = line.slice(prefix.length)
    const filtered = continuesLine ? hideData(entry) : filterEntry(entry, names)

    // The runtime splits long lines, so the next part can begin in the middle of a value.
    continuesLine = prefix.endsWith(' P ')
    return prefix + filtered
  })

  return lines.join('\n')
}
