import { jsonSchema } from './json-schema.js'

/** One field of the cluster file. Fields of list items have `[]` in their path. */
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
  anyOf?: Schema[]
  minimum?: number
  maximum?: number
}

const simpleTypes: Record<string, string> = { string: 'text', integer: 'number', object: 'mapping', boolean: 'true or false' }

const typeOf = (schema: Schema): string => {
  if (schema.const !== undefined) return String(schema.const)
  if (schema.enum) return schema.enum.join(' | ')
  if (schema.anyOf) return schema.anyOf.map(typeOf).join(' | ')
  if (schema.type === 'array') {
    const items = schema.items ?? {}
    return `list of ${items.enum ? typeOf(items) : (items.anyOf ?? [items]).map((one) => `${typeOf(one)}s`).join(' | ')}`
  }
  if (schema.type === 'integer' && schema.maximum !== undefined && schema.maximum < 2 ** 31) return `${schema.minimum}..${schema.maximum}`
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
    return [row, ...rowsIn(mappingIn(field), at), ...(field.items ? rowsIn(mappingIn(field.items), `${at}[]`) : [])]
  })

let rows: FieldRow[] | undefined

/** Every field of the cluster file. Parents come before their children. */
export const fieldTable = (): FieldRow[] => (rows ??= rowsIn(jsonSchema() as Schema, ''))
