import { z } from 'zod'
import { nearestWord } from '../base/nearest-word.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { fieldTable } from './fields.js'
import { type FieldPath, type Finding, pathText, wrong } from './finding.js'
import { type Wire, wireSchema } from './v1alpha1.js'
import { schemaAt, unionAt, variantFor } from './walk.js'

type Issue = z.core.$ZodIssue

const nameOf = (value: unknown): string =>
  value === null || value === undefined
    ? 'nothing'
    : Array.isArray(value)
      ? 'a list'
      : typeof value === 'object'
        ? 'a mapping'
        : `${JSON.stringify(value)}`

const typeWords: Record<string, string> = {
  string: 'a text',
  int: 'a whole number',
  number: 'a number',
  object: 'a mapping',
  record: 'a mapping',
  array: 'a list',
  boolean: 'true or false',
}

const valueAt = (root: unknown, path: FieldPath): unknown =>
  path.reduce<unknown>(
    (node, step) => (typeof node === 'object' && node !== null ? (node as Record<string | number, unknown>)[step] : undefined),
    root,
  )

/** Fields of the schema at a path of this content. Empty if there is no mapping. */
const fieldsAt = (path: FieldPath, root: unknown): string[] => {
  const schema = schemaAt(wireSchema, root, path)
  return schema instanceof z.ZodObject ? Object.keys(schema.shape) : []
}

/** `spec.machines[2].address` in the notation of the field table: `spec.machines[].address`. */
const generic = (path: FieldPath): string => pathText(path).replace(/\[\d+\]/g, '[]')

/** Description of a field, as a hint for its value. */
const aboutOf = (path: FieldPath): string => {
  const name = generic(path)
  const row = fieldTable().find((one) => one.path === name) ?? fieldTable().find((one) => `${one.path}[]` === name)
  return row?.about ?? (name ? `quorate config explain ${name}` : 'quorate init writes a file to start from')
}

const missing = (path: FieldPath, field: string): Finding => ({
  ...wrong('missing-field', path, { field, about: aboutOf(path) }),
  atKey: true,
})

const findingsOf = (issue: Issue, root: unknown, above: FieldPath = []): Finding[] => {
  const path: FieldPath = [...above, ...(issue.path as (string | number)[])]
  const field = pathText(path) || 'the file'
  const value = valueAt(root, path)
  switch (issue.code) {
    case 'unrecognized_keys': {
      const known = fieldsAt(path, root)
      const used = typeof value === 'object' && value !== null ? Object.keys(value) : []
      return issue.keys.map((key) => {
        const near = nearestWord(
          key,
          known.filter((name) => !used.includes(name)),
        )
        const hint = near ? `did you mean ${near}?` : `fields here: ${known.join(', ')}`
        const see = `quorate config explain ${generic(path)}`.trim()
        return {
          ...wrong('unknown-field', [...path, key], { field: pathText([...path, key]), hint, see }),
          atKey: true,
          ...(near ? { meant: [...path, near] } : {}),
        }
      })
    }
    case 'invalid_union': {
      const options = unionAt(wireSchema, root, path)
      const meant = variantFor(options, value)
      const branch = issue.errors[meant ? options.indexOf(meant) : 0] ?? []
      return branch.flatMap((one) => findingsOf(one, root, path))
    }
    case 'invalid_type':
      if (value === undefined) return [missing(path, field)]
      return [
        wrong('wrong-type', path, {
          field,
          expected: typeWords[issue.expected] ?? issue.expected,
          found: nameOf(value),
          about: aboutOf(path),
        }),
      ]
    case 'invalid_value': {
      if (value === undefined) return [missing(path, field)]
      const values = issue.values.map(String)
      const near = typeof value === 'string' ? nearestWord(value, values) : undefined
      return [
        wrong('unknown-value', path, {
          field,
          found: nameOf(value),
          values: values.join(', '),
          hint: near === undefined ? `write one of them: ${aboutOf(path)}` : `write ${near}`,
        }),
      ]
    }
    case 'too_small':
      return [
        wrong('value-out-of-range', path, {
          field,
          generic: generic(path),
          found: value === '' || (Array.isArray(value) && value.length === 0) ? 'empty' : nameOf(value),
          limit: value === '' ? 'not be empty' : Array.isArray(value) ? 'have an entry' : `be at least ${issue.minimum}`,
        }),
      ]
    case 'too_big':
      return [
        wrong('value-out-of-range', path, { field, generic: generic(path), found: nameOf(value), limit: `be at most ${issue.maximum}` }),
      ]
    case 'invalid_key': {
      const limit = `be ${issue.issues[0]?.message}`
      const data = {
        field: `a name in ${pathText(path.slice(0, -1))}`,
        generic: generic(path.slice(0, -1)),
        found: nameOf(path.at(-1)),
        limit,
      }
      return [{ ...wrong('value-out-of-range', path, data), atKey: true }]
    }
    default:
      return [
        wrong('value-out-of-range', path, { field, generic: generic(path), found: nameOf(value), limit: `be right: ${issue.message}` }),
      ]
  }
}

/**
 * A misspelt field is both unknown and missing. Only the first is reported, because its message contains the correct name. If there is
 * exactly one unknown and one missing field, they count as such a pair, even if their names are not similar.
 */
const withoutRenamed = (findings: Finding[]): Finding[] => {
  const beside = (name: ProblemName, path: FieldPath): Finding[] =>
    findings.filter((one) => one.problem.code === problemCodes[name] && pathText(one.path.slice(0, -1)) === pathText(path.slice(0, -1)))
  const paired = findings.map((one): Finding => {
    if (one.problem.code !== problemCodes['unknown-field'] || one.meant) return one
    const [lacking, ...more] = beside('missing-field', one.path)
    if (!lacking || more.length > 0 || beside('unknown-field', one.path).length > 1) return one
    const data = { ...one.problem.data, hint: `did you mean ${lacking.path.at(-1)}?` }
    return { ...one, problem: { ...one.problem, data }, meant: lacking.path }
  })
  const meant = new Set(paired.flatMap((one) => (one.meant ? [pathText(one.meant)] : [])))
  return paired.filter((one) => one.problem.code !== problemCodes['missing-field'] || !meant.has(pathText(one.path)))
}

/** Validates the content of a file against the schema. Returns all errors, in the order of the schema. */
export const readShape = (content: unknown): { wire?: Wire; findings: Finding[] } => {
  const parsed = wireSchema.safeParse(content)
  if (parsed.success) return { wire: parsed.data, findings: [] }
  return { findings: withoutRenamed(parsed.error.issues.flatMap((issue) => findingsOf(issue, content))) }
}
