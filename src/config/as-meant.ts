import { type Document, isScalar } from 'yaml'
import { z } from 'zod'
import { prefixedVersions } from '../model/settings/kinds.js'
import { wireSchema } from './v1alpha1.js'
import { mapLeaves } from './walk.js'

const truthValues = new Map([
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
])

const fixedValues = (schema: z.core.$ZodType): unknown[] =>
  schema instanceof z.ZodEnum
    ? schema.options
    : schema instanceof z.ZodLiteral
      ? [...schema.values]
      : []

const fromText = (text: string, schema: z.core.$ZodType): unknown => {
  if (schema instanceof z.ZodNumber) return /^\d{1,15}$/.test(text) ? Number(text) : text
  if (schema instanceof z.ZodBoolean) return truthValues.get(text.toLowerCase()) ?? text
  if (prefixedVersions.has(schema)) return text.replace(/^V?(?=\d)/, 'v')

  return (
    fixedValues(schema).find((value) => String(value).toLowerCase() === text.toLowerCase()) ?? text
  )
}

/**
 * The content of a cluster file, with the type that the schema expects wherever only one reading is
 * possible: a port in quotes, another letter case of a fixed value, a version without its v. A
 * number in place of a text keeps its spelling, so 0640 and 1.10 stay as they are.
 */
export const asMeant = (content: unknown, doc: Document): unknown =>
  mapLeaves(wireSchema, content, [], (value, schema, path) => {
    if (typeof value === 'string') return fromText(value, schema)
    if (
      !(schema instanceof z.ZodString || schema instanceof z.ZodEnum) ||
      !['number', 'boolean'].includes(typeof value)
    ) {
      return value
    }

    const node = doc.getIn(path, true)
    return fromText((isScalar(node) ? node.source : undefined) ?? String(value), schema)
  })
