// Redacts journal events, check results and errors for a bug report. The name of a field decides
// whether its text is kept, redacted like a log, or hidden.

import { isMapping } from '../../base/merge.js'
import { filterLog } from '../../log-filter/log.js'
import { hideData } from '../../log-filter/text.js'
import { filterValue, hidden, type PublicNames } from '../../log-filter/tokens.js'
import { codes, getProblemTexts } from '../../model/codes.js'
import { describeErrorInFull } from '../../model/error-text.js'
import { ProblemError } from '../../model/problem.js'

/** Fields of events and check results that quorate fills with its own identifiers. */
const identifierField =
  /^(?:type|run|at|verb|cluster|place|stage|step|level|id|verdict|code|severity|fault|phase|role|safety|machines?|victims)$/

/** Fields with sentences, which can quote a component or a command. */
const textField =
  /^(?:title|text|detail|claim|evidence|notes|reasons?|causes|says|incomplete|name|probe)$/

/** Keys in the `data` of a problem, which fill the placeholders of its message. */
const problemTextField = /^(?:claim|reason|message|said|stderr|evidence|what|step|title)$/
const problemNumberField = /^(?:exit|status|port|count|\w+Ms)$/

const filterProblemValue = (key: string, value: unknown, names: PublicNames): unknown => {
  if (typeof value === 'number' && problemNumberField.test(key)) return value
  if (typeof value !== 'string') return hidden
  if (problemTextField.test(key)) return filterLog(value, names)

  return filterValue(value, names) ?? hideData(value)
}

const mapValues = (record: object, map: (key: string, value: unknown) => unknown): object =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(key, value)]))

/** Filters an event or a check result. The text of a field that is not listed above is hidden. */
export const filterRecord = (value: unknown, names: PublicNames, field = ''): unknown => {
  if (Array.isArray(value)) return value.map((item) => filterRecord(item, names, field))
  if (isMapping(value) && field === 'data') {
    return mapValues(value, (key, item) => filterProblemValue(key, item, names))
  }
  if (isMapping(value)) return mapValues(value, (key, item) => filterRecord(item, names, key))
  if (typeof value !== 'string') return value

  if (identifierField.test(field) && /^[\w ./:-]+$/.test(value)) return value

  return textField.test(field) ? filterLog(value, names) : hidden
}

/** Says why a part of the report is missing. */
export const filterError = (error: unknown, names: PublicNames): string => {
  if (error instanceof AggregateError && error.errors.length > 0) {
    return error.errors.map((inner) => filterError(inner, names)).join('; ')
  }
  if (!(error instanceof ProblemError)) return filterLog(describeErrorInFull(error), names)

  // The message of a problem in the cluster file quotes the file, so report only its position.
  const { code, at } = error.problem
  const detail = at
    ? `line ${at.line}, column ${at.column}`
    : filterLog(getProblemTexts(error.problem).message, names)

  return `${codes[code]?.title} (${code}): ${detail}`
}
