// Turns zod's schema issues for a cluster file into user-facing findings with hints, such as "did
// you mean ...?". `root` is the whole parsed file. `atKey` positions a finding at the YAML key
// instead of its value.

import { z } from 'zod'
import { isMapping } from '../base/merge.js'
import { findNearestWord } from '../base/nearest-word.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { fieldTable, findNearestFieldRow, secretType, toPlainPath, toTablePath } from './fields.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from './finding.js'
import { findEquivalentField, findValueHint, isSameWord } from './other-tools.js'
import { type Wire, wireSchema } from './v1alpha1.js'
import { chooseVariant, getSchemaAt, listVariantsAt } from './walk.js'

type Issue = z.core.$ZodIssue

const describeValue = (value: unknown): string => {
  if (value === null || value === undefined) return 'nothing'
  if (Array.isArray(value)) return 'a list'
  return typeof value === 'object' ? 'a mapping' : `${JSON.stringify(value)}`
}

const typeNames: Record<string, string> = {
  string: 'a text',
  int: 'a whole number',
  number: 'a number',
  object: 'a mapping',
  record: 'a mapping',
  array: 'a list',
  boolean: 'true or false',
}

const getValueAt = (root: unknown, path: FieldPath): unknown =>
  path.reduce<unknown>(
    (node, step) =>
      typeof node === 'object' && node !== null
        ? (node as Record<string | number, unknown>)[step]
        : undefined,
    root,
  )

/** Fields of the schema at a path of this content. Empty if there is no mapping. */
const listFieldsAt = (path: FieldPath, root: unknown): string[] => {
  const schema = getSchemaAt(wireSchema, root, path)
  return schema instanceof z.ZodObject ? Object.keys(schema.shape) : []
}

/** The argument of `config explain` for a field. */
const toExplainPath = (path: FieldPath): string => toPlainPath(findNearestFieldRow(path)?.path)

/** Description of a field, as a hint for its value. */
const describeField = (path: FieldPath): string =>
  findNearestFieldRow(path)?.about ?? 'quorate init writes a file to start from'

const reportMissing = (path: FieldPath, field: string): Finding => ({
  ...errorAt('missing-field', path, { field, about: describeField(path) }),
  atKey: true,
})

/**
 * Finds the only field with this name. IPv6 subnets are skipped: they have the same names as the
 * IPv4 subnets, which are usually meant.
 */
const findFieldByName = (name: string): string | undefined => {
  const rows = fieldTable().filter(
    ({ path }) => !path.includes('.ipv6.') && isSameWord(path.replace(/.*\./, ''), name),
  )
  return rows.length === 1 ? rows[0]?.path : undefined
}

/**
 * Reports an unknown field, which may come from another tool, be misspelt, or be misplaced.
 * `usedNames` are all keys of the mapping at `path`.
 */
const reportUnknownField = (
  path: FieldPath,
  key: string,
  knownNames: readonly string[],
  usedNames: readonly string[],
): Finding => {
  const report = (hint: string, explainPath: string, intendedPath?: FieldPath): Finding => {
    const data = {
      field: formatConfigPath([...path, key]),
      hint,
      see: `quorate config explain ${explainPath}`.trim(),
    }

    return {
      ...errorAt('unknown-field', [...path, key], data),
      atKey: true,
      ...(intendedPath ? { intendedPath } : {}),
    }
  }

  const unusedNames = knownNames.filter((name) => !usedNames.includes(name))
  const equivalent = unusedNames.some((name) => isSameWord(name, key))
    ? undefined
    : findEquivalentField(key, toTablePath(path))

  // A machine repeats some fields of spec, such as ssh.user.
  const isEquivalent = (name: string): boolean =>
    [equivalent, equivalent?.replace('spec', 'spec.machines[]')].includes(
      toTablePath([...path, name]),
    )

  const suggestion = equivalent ? unusedNames.find(isEquivalent) : findNearestWord(key, unusedNames)
  if (suggestion) {
    return report(`did you mean ${suggestion}?`, toExplainPath(path), [...path, suggestion])
  }

  const otherField = equivalent ?? (path.length < 3 ? findFieldByName(key) : undefined)
  if (!otherField) return report(`fields here: ${knownNames.join(', ')}`, toExplainPath(path))

  return report(
    `use ${otherField}`,
    toPlainPath(otherField),
    unusedNames.length === knownNames.length ? path : [...path, key],
  )
}

const reportWrongType = (
  path: FieldPath,
  expected: string,
  actual: string,
  advice?: string,
): Finding => {
  const about = describeField(path)
  return errorAt('wrong-type', path, {
    field: formatConfigPath(path) || 'the file',
    expected,
    found: actual,
    about,
    hint: advice ?? `write ${expected}: ${about}`,
  })
}

/** Never quotes the value or its keys, because either could be the secret itself. */
const reportInvalidSecret = (path: FieldPath, root: unknown): Finding => {
  const value = getValueAt(root, path)
  if (value === undefined) return reportMissing(path, formatConfigPath(path))

  let actual = 'a text'
  if (isMapping(value)) actual = 'another mapping'
  else if (typeof value === 'object') actual = describeValue(value)

  return reportWrongType(
    path,
    secretType,
    actual,
    'put the secret in an environment variable or a file, and name that: the cluster file is recorded',
  )
}

const toFindings = (issue: Issue, root: unknown, parentPath: FieldPath = []): Finding[] => {
  const path: FieldPath = [...parentPath, ...(issue.path as (string | number)[])]
  const field = formatConfigPath(path) || 'the file'
  const value = getValueAt(root, path)
  const secretPath = [path.slice(0, -1), path].find(
    (candidate) => findNearestFieldRow(candidate)?.type === secretType,
  )
  if (secretPath && issue.code !== 'invalid_key') return [reportInvalidSecret(secretPath, root)]

  const reportOutOfRange = (actual: string, limit: string): Finding[] => [
    errorAt('value-out-of-range', path, {
      field,
      generic: toExplainPath(path),
      found: actual,
      limit,
    }),
  ]

  const advice = findValueHint(toExplainPath(path), value)
  switch (issue.code) {
    case 'unrecognized_keys': {
      const knownNames = listFieldsAt(path, root)
      const mapping = isMapping(value) ? value : {}
      // Between braces, YAML reads what follows a comma in a password as a name without a value.
      // Skip such keys, so that no message quotes them.
      const isRestOfPassword = (key: string): boolean =>
        key !== 'password' && mapping[key] === null && typeof mapping.password === 'string'

      return issue.keys
        .filter((key) => !isRestOfPassword(key))
        .map((key) => reportUnknownField(path, key, knownNames, Object.keys(mapping)))
    }
    case 'invalid_union': {
      const options = listVariantsAt(wireSchema, root, path)
      const variant = chooseVariant(options, value)
      const branch = issue.errors[variant ? options.indexOf(variant) : 0] ?? []
      return branch.flatMap((branchIssue) => toFindings(branchIssue, root, path))
    }
    case 'invalid_type': {
      if (value === undefined) return [reportMissing(path, field)]

      // A string in place of a mapping may be USER:PASSWORD, so do not quote it.
      const actual =
        typeof value === 'string' && typeNames[issue.expected] === 'a mapping'
          ? 'a text'
          : describeValue(value)

      return [reportWrongType(path, typeNames[issue.expected] ?? issue.expected, actual, advice)]
    }
    case 'invalid_value': {
      if (value === undefined) return [reportMissing(path, field)]

      const values = issue.values.map(String)
      const suggestion = typeof value === 'string' ? findNearestWord(value, values) : undefined
      return [
        errorAt('unknown-value', path, {
          field,
          found: describeValue(value),
          values: values.join(', '),
          hint:
            suggestion === undefined
              ? (advice ?? `write one of them: ${describeField(path)}`)
              : `write ${suggestion}`,
        }),
      ]
    }
    case 'too_small':
      if (value === '') return reportOutOfRange('empty', 'not be empty')
      if (Array.isArray(value)) {
        return reportOutOfRange(
          value.length === 0 ? 'empty' : describeValue(value),
          'have an entry',
        )
      }
      return reportOutOfRange(describeValue(value), `be at least ${issue.minimum}`)
    case 'too_big':
      if (Array.isArray(value)) {
        return reportOutOfRange(
          `a list of ${value.length} entries`,
          `have at most ${issue.maximum}`,
        )
      }
      return reportOutOfRange(describeValue(value), `be at most ${issue.maximum}`)
    case 'invalid_format':
      return reportOutOfRange(describeValue(value), `be ${issue.message}`)
    case 'invalid_key': {
      const limit = `be ${issue.issues[0]?.message}`
      const data = {
        field: `a name in ${formatConfigPath(path.slice(0, -1))}`,
        generic: toExplainPath(path.slice(0, -1)),
        found: describeValue(path.at(-1)),
        limit,
      }

      return [{ ...errorAt('value-out-of-range', path, data), atKey: true }]
    }
    default:
      return reportOutOfRange(describeValue(value), `be right: ${issue.message}`)
  }
}

/**
 * A misspelt field is both unknown and missing. Only the first is reported, because its message
 * contains the correct name. If there is exactly one unknown and one missing field, they count as
 * such a pair, even if their names are not similar.
 */
const mergeMisspeltFields = (findings: Finding[]): Finding[] => {
  const findSiblings = (name: ProblemName, path: FieldPath): Finding[] =>
    findings.filter(
      (finding) =>
        finding.problem.code === problemCodes[name] &&
        formatConfigPath(finding.path.slice(0, -1)) === formatConfigPath(path.slice(0, -1)),
    )

  const paired = findings.map((finding): Finding => {
    if (finding.problem.code !== problemCodes['unknown-field'] || finding.intendedPath) {
      return finding
    }

    const [missingField, ...otherMissingFields] = findSiblings('missing-field', finding.path)
    if (
      !missingField ||
      otherMissingFields.length > 0 ||
      findSiblings('unknown-field', finding.path).length > 1
    ) {
      return finding
    }

    const data = { ...finding.problem.data, hint: `did you mean ${missingField.path.at(-1)}?` }
    return { ...finding, problem: { ...finding.problem, data }, intendedPath: missingField.path }
  })

  const intendedPaths = new Set(
    paired.flatMap((finding) =>
      finding.intendedPath ? [formatConfigPath(finding.intendedPath)] : [],
    ),
  )
  const isExplained = (path: FieldPath): boolean =>
    intendedPaths.has(formatConfigPath(path)) ||
    intendedPaths.has(formatConfigPath(path.slice(0, -1)))

  return paired.filter(
    ({ problem, path }) => problem.code !== problemCodes['missing-field'] || !isExplained(path),
  )
}

/**
 * Validates the content of a file against the schema. Returns all errors, in the order of the
 * schema.
 */
export const validateAgainstSchema = (content: unknown): { wire?: Wire; findings: Finding[] } => {
  const parsed = wireSchema.safeParse(content)
  if (parsed.success) return { wire: parsed.data, findings: [] }

  return {
    findings: mergeMisspeltFields(
      parsed.error.issues.flatMap((issue) => toFindings(issue, content)),
    ),
  }
}
