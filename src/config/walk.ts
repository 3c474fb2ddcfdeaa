import { z } from 'zod'
import type { FieldPath } from './finding.js'

type Schema = z.core.$ZodType

export const isMapping = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** The variant of a union that a value was probably meant as. */
export const variantFor = (options: readonly Schema[], value: unknown): Schema | undefined => {
  const isCollection = (option: Schema): boolean =>
    [z.ZodObject, z.ZodRecord, z.ZodArray].some((kind) => option instanceof kind)

  if (Array.isArray(value)) return options.find((option) => option instanceof z.ZodArray)
  if (!isMapping(value)) {
    const scalars = options.filter((option) => !isCollection(option))
    return scalars.find((option) => z.safeParse(option, value).success) ?? scalars[0]
  }

  const mappings = options.filter(
    (option) => isCollection(option) && !(option instanceof z.ZodArray),
  )

  const known = (option: Schema): number =>
    option instanceof z.ZodObject
      ? Object.keys(value).filter((key) => Object.hasOwn(option.shape, key)).length
      : 0

  return mappings.toSorted((a, b) => known(b) - known(a))[0]
}

const unwrapped = (schema: Schema | undefined): Schema | undefined =>
  schema instanceof z.ZodOptional ? schema.unwrap() : schema

const resolved = (schema: Schema | undefined, value: unknown): Schema | undefined => {
  const inner = unwrapped(schema)
  return inner instanceof z.ZodUnion ? resolved(variantFor(inner.options, value), value) : inner
}

const childOf = (schema: Schema | undefined, key: string | number): Schema | undefined => {
  if (schema instanceof z.ZodArray) return schema.element
  if (schema instanceof z.ZodRecord) return schema.valueType

  return schema instanceof z.ZodObject && Object.hasOwn(schema.shape, key)
    ? schema.shape[key]
    : undefined
}

const descend = (
  schema: Schema | undefined,
  value: unknown,
  [key, ...rest]: FieldPath,
): [Schema | undefined, unknown] =>
  key === undefined
    ? [schema, value]
    : descend(
        childOf(resolved(schema, value), key),
        (value as Record<string | number, unknown> | undefined)?.[key],
        rest,
      )

/** The schema for the part of a value at a path. Of a union, the variant that was meant. */
export const schemaAt = (schema: Schema, value: unknown, path: FieldPath): Schema | undefined =>
  resolved(...descend(schema, value, path))

/** The variants of the union at a path. */
export const unionAt = (schema: Schema, value: unknown, path: FieldPath): readonly Schema[] => {
  const union = unwrapped(descend(schema, value, path)[0])
  return union instanceof z.ZodUnion ? union.options : []
}

export type LeafMapper = (value: unknown, schema: Schema, path: FieldPath) => unknown

/**
 * A copy of a value, in which `map` has replaced everything that the schema does not divide
 * further. The value may be invalid.
 */
export const mapLeaves = (
  declared: Schema | undefined,
  value: unknown,
  path: FieldPath,
  map: LeafMapper,
): unknown => {
  const schema = resolved(declared, value)
  if (!schema || value === undefined) return value

  const mapped = (item: unknown, key: string | number): unknown =>
    mapLeaves(childOf(schema, key), item, [...path, key], map)

  if (schema instanceof z.ZodArray && Array.isArray(value)) return value.map(mapped)
  if (!isMapping(value) || !(schema instanceof z.ZodObject || schema instanceof z.ZodRecord)) {
    return map(value, schema, path)
  }

  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapped(item, key)]))
}
