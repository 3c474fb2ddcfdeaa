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

const typeOf = (schema: Schema): string => {
  if (schema.const !== undefined) return String(schema.const)
  if (schema.enum) return schema.enum.join(' | ')
  if (schema.anyOf?.[0]?.properties?.env) return secretType
  if (schema.anyOf) return schema.anyOf.map(typeOf).join(' | ')
  if (schema.type === 'array') {
    const items = schema.items ?? {}
    return `list of ${items.enum ? typeOf(items) : (items.anyOf ?? [items]).map((one) => `${typeOf(one)}s`).join(' | ')}`
  }

  if (schema.type === 'integer' && schema.maximum !== undefined && schema.maximum < 2 ** 31) {
    return `${schema.minimum}..${schema.maximum}`
  }

  return simpleTypes[schema.type ?? ''] ?? schema.type ?? 'anything'
}

/** The form of a field that has fields itself. */
const mappingIn = (schema: Schema): Schema => schema.anyOf?.find((one) => one.properties) ?? schema

const rowsIn = (schema: Schema, path: string): FieldRow[] =>
  Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const at = path ? `${path}.${name}` : name
    const required = schema.required?.includes(name) && field.const === undefined
    const row = {
      path: at,
      type: typeOf(field),
      default: field.default === undefined ? (required ? 'required' : '') : String(field.default),
      about: field.description ?? '',
    }
    if (row.type === secretType) {
      return [
        row,
        ...(field.anyOf ?? []).flatMap((source) => rowsIn({ ...source, required: [] }, at)),
      ]
    }

    const entries = field.additionalProperties || {}
    if (typeOf(entries) === secretType) {
      return [row, ...rowsIn({ properties: { '*': entries } }, at)]
    }

    return [
      row,
      ...rowsIn(mappingIn(field), at),
      ...rowsIn(mappingIn(field.items ?? {}), `${at}[]`),
      ...rowsIn(entries, `${at}.*`),
    ]
  })

let rows: FieldRow[] | undefined

/** Every field of the cluster file. Parents come before their children. */
export const fieldTable = (): FieldRow[] => (rows ??= rowsIn(jsonSchema() as Schema, ''))

const rowOf = (path: string): FieldRow | undefined => fieldTable().find((row) => row.path === path)

/** `spec.machines[2].address` in the notation of the table: `spec.machines[].address`. */
export const tablePath = (path: FieldPath): string =>
  path.reduce<string>((above, step) => {
    if (typeof step === 'number') return `${above}[]`
    const named = above ? `${above}.${step}` : step
    return rowOf(named) ? named : `${above}.*`
  }, '')

/** The row of a field, or that of the nearest field around it. */
export const rowAround = (path: FieldPath): FieldRow | undefined =>
  path.length === 0 ? undefined : (rowOf(tablePath(path)) ?? rowAround(path.slice(0, -1)))

/** A path without `[]` and `*`, which a shell would expand. */
export const plainPath = (path = ''): string => path.replace(/\[\d*\]|\.\*/g, '')
