// Flattens the cluster file's JSON Schema into a table with one row per field, for documentation
// and error messages.

import type { FieldPath } from './finding.js'
import { jsonSchema } from './json-schema.js'

/**
 * One field of the cluster file. Fields of list items have `[]` in their path, and `*` stands for a
 * name that the user chooses.
 */
export interface FieldRow {
  path: string
  type: string
  /** '' = no default; `required` = the file must contain the field. */
  default: string
  about: string
}

interface Schema {
  type?: string
  description?: string
  default?: unknown
  enum?: unknown[]
  const?: unknown
  properties?: Record<string, Schema>
  required?: string[]
  items?: Schema
  additionalProperties?: Schema | false
  anyOf?: Schema[]
  minimum?: number
  maximum?: number
}

const simpleTypes: Record<string, string> = {
  string: 'text',
  integer: 'number',
  object: 'mapping',
  boolean: 'true or false',
}

export const secretType = '{ env: NAME } or { file: PATH }'

const describeType = (schema: Schema): string => {
  if (schema.const !== undefined) return String(schema.const)
  if (schema.enum) return schema.enum.join(' | ')
  if (schema.anyOf?.[0]?.properties?.env) return secretType
  if (schema.anyOf) return schema.anyOf.map(describeType).join(' | ')
  if (schema.type === 'array') {
    const items = schema.items ?? {}
    if (items.enum) return `list of ${describeType(items)}`

    const itemTypes = (items.anyOf ?? [items]).map((variant) => `${describeType(variant)}s`)
    return `list of ${itemTypes.join(' | ')}`
  }

  if (schema.type === 'integer' && schema.maximum !== undefined && schema.maximum < 2 ** 31) {
    return `${schema.minimum}..${schema.maximum}`
  }

  return simpleTypes[schema.type ?? ''] ?? schema.type ?? 'anything'
}

/** The variant of a union that is a mapping, or else the schema itself. */
const findMappingVariant = (schema: Schema): Schema =>
  schema.anyOf?.find((variant) => variant.properties) ?? schema

const listRows = (schema: Schema, path: string): FieldRow[] =>
  Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const fieldPath = path ? `${path}.${name}` : name
    const required = schema.required?.includes(name) && field.const === undefined
    const placeholder = required ? 'required' : ''
    const row = {
      path: fieldPath,
      type: describeType(field),
      default: field.default === undefined ? placeholder : String(field.default),
      about: field.description ?? '',
    }
    if (row.type === secretType) {
      return [
        row,
        ...(field.anyOf ?? []).flatMap((source) =>
          listRows({ ...source, required: [] }, fieldPath),
        ),
      ]
    }

    const entries = field.additionalProperties || {}
    if (describeType(entries) === secretType) {
      return [row, ...listRows({ properties: { '*': entries } }, fieldPath)]
    }

    return [
      row,
      ...listRows(findMappingVariant(field), fieldPath),
      ...listRows(findMappingVariant(field.items ?? {}), `${fieldPath}[]`),
      ...listRows(entries, `${fieldPath}.*`),
    ]
  })

let cachedRows: FieldRow[] | undefined

/** Every field of the cluster file. Parents come before their children. */
export const fieldTable = (): FieldRow[] => (cachedRows ??= listRows(jsonSchema() as Schema, ''))

const findRow = (path: string): FieldRow | undefined =>
  fieldTable().find((row) => row.path === path)

/** `spec.machines[2].address` in the notation of the table: `spec.machines[].address`. */
export const toTablePath = (path: FieldPath): string =>
  path.reduce<string>((parent, step) => {
    if (typeof step === 'number') return `${parent}[]`
    const childPath = parent ? `${parent}.${step}` : step
    return findRow(childPath) ? childPath : `${parent}.*`
  }, '')

/** The row of a field, or that of its nearest ancestor. */
export const findNearestFieldRow = (path: FieldPath): FieldRow | undefined =>
  path.length === 0
    ? undefined
    : (findRow(toTablePath(path)) ?? findNearestFieldRow(path.slice(0, -1)))

/** A path without `[]` and `*`, which a shell would expand. */
export const toPlainPath = (path = ''): string => path.replace(/\[\d*\]|\.\*/g, '')
