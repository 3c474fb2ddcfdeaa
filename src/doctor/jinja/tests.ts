// The tests of Jinja and Ansible, as in `x is defined` and `select('match', 'cp-')`.

import {
  areEqual,
  contains,
  isTruthy,
  isWhollyUnknown,
  requireKnown,
  toKnownText,
  type Value,
} from './values.js'

/** Throws for what only Python's regular expressions know. */
export const toRegExp = (pattern: Value, flags = ''): RegExp => {
  const source = toKnownText(pattern)
  if (/\\[AZ]/.test(source)) throw new SyntaxError('the pattern has an anchor of Python')

  return new RegExp(source.replaceAll('(?P<', '(?<'), flags)
}

/** Negative if `a` comes first. */
export const compareValues = (a: Value, b: Value): number => {
  if (typeof a === 'number' && typeof b === 'number') return a - b

  const [left, right] = [toKnownText(a), toKnownText(b)]
  return Number(left > right) - Number(left < right)
}

const compareLooseVersions = (a: Value, b: Value): number =>
  toKnownText(a).localeCompare(toKnownText(b), 'en', { numeric: true })

const isDefined = (value: Value): boolean => {
  if (isWhollyUnknown(value)) requireKnown(value)
  return value !== undefined
}

const isSequence = (value: Value): boolean =>
  typeof value === 'string' || Array.isArray(value) || value instanceof Map

const typeTests: Readonly<Record<string, (value: Value) => boolean>> = {
  none: (value) => value === null,
  true: (value) => value === true,
  false: (value) => value === false,
  boolean: (value) => typeof value === 'boolean',
  string: (value) => typeof value === 'string',
  number: (value) => typeof value === 'number',
  integer: Number.isInteger,
  mapping: (value) => value instanceof Map,
  sequence: isSequence,
  iterable: isSequence,
}

type Test = (value: Value, ...args: Value[]) => boolean

/** Each key lists the names of one test. */
const testsByNames: Readonly<Record<string, Test>> = {
  defined: isDefined,
  undefined: (value) => !isDefined(value),
  truthy: isTruthy,
  falsy: (value) => !isTruthy(value),
  even: (value) => Number(requireKnown(value)) % 2 === 0,
  odd: (value) => Number(requireKnown(value)) % 2 !== 0,
  'eq equalto sameas == =': areEqual,
  'ne !=': (a, b) => !areEqual(a, b),
  'lt <': (a, b) => compareValues(a, b) < 0,
  'le <=': (a, b) => compareValues(a, b) <= 0,
  'gt >': (a, b) => compareValues(a, b) > 0,
  'ge >=': (a, b) => compareValues(a, b) >= 0,
  in: (item, container) => contains(container, item),
  contains,
  match: (value, pattern) => toRegExp(pattern, 'y').test(toKnownText(value)),
  'search regex': (value, pattern) => toRegExp(pattern).test(toKnownText(value)),
  'version version_compare': (a, b, operator = 'eq') =>
    applyTest(toKnownText(operator), compareLooseVersions(a, b), [0]),
}

const tests = new Map(
  Object.entries(testsByNames).flatMap(([names, test]) =>
    names.split(' ').map((name) => [name, test] as const),
  ),
)

export const applyTest = (name: string, value: Value, args: readonly Value[]): boolean => {
  if (Object.hasOwn(typeTests, name)) return isDefined(value) && typeTests[name]?.(value) === true

  const test = tests.get(name)
  if (!test) throw new TypeError(`the test ${name} is not supported`)

  return test(value, ...args)
}
