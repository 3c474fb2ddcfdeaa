import { z } from 'zod'
import { nearestWord } from '../base/nearest-word.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { fieldTable, plainPath, rowAround, secretType, tablePath } from './fields.js'
import { type FieldPath, type Finding, pathText, wrong } from './finding.js'
import { adviceFor, fieldCalled, isSameWord } from './foreign-words.js'
import { type Wire, wireSchema } from './v1alpha1.js'
import { isMapping, schemaAt, unionAt, variantFor } from './walk.js'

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
    (node, step) =>
      typeof node === 'object' && node !== null
        ? (node as Record<string | number, unknown>)[step]
        : undefined,
    root,
  )

/** Fields of the schema at a path of this content. Empty if there is no mapping. */
const fieldsAt = (path: FieldPath, root: unknown): string[] => {
  const schema = schemaAt(wireSchema, root, path)
  return schema instanceof z.ZodObject ? Object.keys(schema.shape) : []
}

/** The argument of `config explain` for a field. */
const generic = (path: FieldPath): string => plainPath(rowAround(path)?.path)

/** Description of a field, as a hint for its value. */
const aboutOf = (path: FieldPath): string =>
  rowAround(path)?.about ?? 'quorate init writes a file to start from'

const missing = (path: FieldPath, field: string): Finding => ({
  ...wrong('missing-field', path, { field, about: aboutOf(path) }),
  atKey: true,
})

/**
 * The only field that has this name. The subnets for IPv6 repeat the names of those that are
 * usually meant.
 */
const fieldNamed = (name: string): string | undefined => {
  const rows = fieldTable().filter(
    ({ path }) => !path.includes('.ipv6.') && isSameWord(path.replace(/.*\./, ''), name),
  )
  return rows.length === 1 ? rows[0]?.path : undefined
}

/**
 * A name can be that of another tool, misspelt, or in the wrong place. `used` are all names in the
 * mapping at `path`.
 */
const unknownField = (
  path: FieldPath,
  key: string,
  known: readonly string[],
  used: readonly string[],
): Finding => {
  const unknown = (hint: string, explained: string, meant?: FieldPath): Finding => {
    const data = {
      field: pathText([...path, key]),
      hint,
      see: `quorate config explain ${explained}`.trim(),
    }

    return {
      ...wrong('unknown-field', [...path, key], data),
      atKey: true,
      ...(meant ? { meant } : {}),
    }
  }

  const free = known.filter((name) => !used.includes(name))
  const foreign = free.some((name) => isSameWord(name, key))
    ? undefined
    : fieldCalled(key, tablePath(path))

  // A machine repeats some fields of spec, such as ssh.user.
  const isForeign = (name: string): boolean =>
    [foreign, foreign?.replace('spec', 'spec.machines[]')].includes(tablePath([...path, name]))

  const near = foreign ? free.find(isForeign) : nearestWord(key, free)
  if (near) return unknown(`did you mean ${near}?`, generic(path), [...path, near])

  const elsewhere = foreign ?? (path.length < 3 ? fieldNamed(key) : undefined)
  if (!elsewhere) return unknown(`fields here: ${known.join(', ')}`, generic(path))

  return unknown(
    `use ${elsewhere}`,
    plainPath(elsewhere),
    free.length === known.length ? path : [...path, key],
  )
}

const wrongType = (path: FieldPath, expected: string, found: string, advice?: string): Finding => {
  const about = aboutOf(path)
  return wrong('wrong-type', path, {
    field: pathText(path) || 'the file',
    expected,
    found,
    about,
    hint: advice ?? `write ${expected}: ${about}`,
  })
}

/** Whatever stands in place of a secret can be the secret, also the names in a mapping. */
const wrongSecret = (path: FieldPath, root: unknown): Finding => {
  const value = valueAt(root, path)
  if (value === undefined) return missing(path, pathText(path))

  const found = isMapping(value)
    ? 'another mapping'
    : typeof value === 'object'
      ? nameOf(value)
      : 'a text'

  return wrongType(
    path,
    secretType,
    found,
    'put the secret in an environment variable or a file, and name that: the cluster file is recorded',
  )
}

const findingsOf = (issue: Issue, root: unknown, above: FieldPath = []): Finding[] => {
  const path: FieldPath = [...above, ...(issue.path as (string | number)[])]
  const field = pathText(path) || 'the file'
  const value = valueAt(root, path)
  const secret = [path.slice(0, -1), path].find((place) => rowAround(place)?.type === secretType)
  if (secret && issue.code !== 'invalid_key') return [wrongSecret(secret, root)]

  const advice = adviceFor(generic(path), value)
  switch (issue.code) {
    case 'unrecognized_keys': {
      const [known, mapping] = [fieldsAt(path, root), isMapping(value) ? value : {}]
      // Between braces, YAML reads what follows a comma in a password as a name without a value.
      const isRestOfPassword = (key: string): boolean =>
        key !== 'password' && mapping[key] === null && typeof mapping.password === 'string'

      return issue.keys
        .filter((key) => !isRestOfPassword(key))
        .map((key) => unknownField(path, key, known, Object.keys(mapping)))
    }
    case 'invalid_union': {
      const options = unionAt(wireSchema, root, path)
      const meant = variantFor(options, value)
      const branch = issue.errors[meant ? options.indexOf(meant) : 0] ?? []
      return branch.flatMap((one) => findingsOf(one, root, path))
    }
    case 'invalid_type': {
      if (value === undefined) return [missing(path, field)]

      // A text in place of a mapping can be a login.
      const found =
        typeof value === 'string' && typeWords[issue.expected] === 'a mapping'
          ? 'a text'
          : nameOf(value)

      return [wrongType(path, typeWords[issue.expected] ?? issue.expected, found, advice)]
    }
    case 'invalid_value': {
      if (value === undefined) return [missing(path, field)]

      const values = issue.values.map(String)
      const near = typeof value === 'string' ? nearestWord(value, values) : undefined
      return [
        wrong('unknown-value', path, {
          field,
          found: nameOf(value),
          values: values.join(', '),
          hint:
            near === undefined
              ? (advice ?? `write one of them: ${aboutOf(path)}`)
              : `write ${near}`,
        }),
      ]
    }
    case 'too_small':
      return [
        wrong('value-out-of-range', path, {
          field,
          generic: generic(path),
          found:
            value === '' || (Array.isArray(value) && value.length === 0) ? 'empty' : nameOf(value),
          limit:
            value === ''
              ? 'not be empty'
              : Array.isArray(value)
                ? 'have an entry'
                : `be at least ${issue.minimum}`,
        }),
      ]
    case 'too_big':
      return [
        wrong('value-out-of-range', path, {
          field,
          generic: generic(path),
          found: nameOf(value),
          limit: `be at most ${issue.maximum}`,
        }),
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
        wrong('value-out-of-range', path, {
          field,
          generic: generic(path),
          found: nameOf(value),
          limit: `be right: ${issue.message}`,
        }),
      ]
  }
}

/**
 * A misspelt field is both unknown and missing. Only the first is reported, because its message
 * contains the correct name. If there is exactly one unknown and one missing field, they count as
 * such a pair, even if their names are not similar.
 */
const withoutRenamed = (findings: Finding[]): Finding[] => {
  const beside = (name: ProblemName, path: FieldPath): Finding[] =>
    findings.filter(
      (finding) =>
        finding.problem.code === problemCodes[name] &&
        pathText(finding.path.slice(0, -1)) === pathText(path.slice(0, -1)),
    )

  const paired = findings.map((finding): Finding => {
    if (finding.problem.code !== problemCodes['unknown-field'] || finding.meant) return finding

    const [lacking, ...more] = beside('missing-field', finding.path)
    if (!lacking || more.length > 0 || beside('unknown-field', finding.path).length > 1) {
      return finding
    }

    const data = { ...finding.problem.data, hint: `did you mean ${lacking.path.at(-1)}?` }
    return { ...finding, problem: { ...finding.problem, data }, meant: lacking.path }
  })

  const meant = new Set(paired.flatMap((one) => (one.meant ? [pathText(one.meant)] : [])))
  const isExplained = (path: FieldPath): boolean =>
    meant.has(pathText(path)) || meant.has(pathText(path.slice(0, -1)))

  return paired.filter(
    ({ problem, path }) => problem.code !== problemCodes['missing-field'] || !isExplained(path),
  )
}

/**
 * Validates the content of a file against the schema. Returns all errors, in the order of the
 * schema.
 */
export const readShape = (content: unknown): { wire?: Wire; findings: Finding[] } => {
  const parsed = wireSchema.safeParse(content)
  if (parsed.success) return { wire: parsed.data, findings: [] }

  return {
    findings: withoutRenamed(parsed.error.issues.flatMap((issue) => findingsOf(issue, content))),
  }
}
