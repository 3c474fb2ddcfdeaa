import { z } from 'zod'
import { prefixedVersions } from '../model/settings/field-types.js'
import type { FieldPath } from './finding.js'
import { wireSchema } from './v1alpha1.js'
import { mapLeaves } from './walk.js'

const booleanSpellings = new Map([
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
])

const listAllowedValues = (schema: z.core.$ZodType): unknown[] => {
  if (schema instanceof z.ZodEnum) return schema.options
  return schema instanceof z.ZodLiteral ? [...schema.values] : []
}

const coerceText = (text: string, schema: z.core.$ZodType): unknown => {
  if (schema instanceof z.ZodNumber) return /^\d{1,15}$/.test(text) ? Number(text) : text
  if (schema instanceof z.ZodBoolean) return booleanSpellings.get(text.toLowerCase()) ?? text
  if (prefixedVersions.has(schema)) return text.replace(/^V?(?=\d)/, 'v')

  return (
    listAllowedValues(schema).find((value) => String(value).toLowerCase() === text.toLowerCase()) ??
    text
  )
}

/**
 * Coerces the values of a cluster file to what the schema expects, where that is unambiguous: a
 * quoted port, an enum value in another letter case, a version without its v. A number given for a
 * string keeps its spelling, so 0640 and 1.10 stay as they are.
 */
export const coerceToSchema = (
  content: unknown,
  getSpelling: (path: FieldPath) => unknown,
): unknown =>
  mapLeaves(wireSchema, content, [], (value, schema, path) => {
    if (typeof value === 'string') return coerceText(value, schema)

    const expectsString = schema instanceof z.ZodString || schema instanceof z.ZodEnum
    if (!expectsString || !['number', 'boolean'].includes(typeof value)) return value

    return coerceText(String(getSpelling(path) ?? value), schema)
  })
