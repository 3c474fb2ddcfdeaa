// Walks a parsed YAML value together with its zod schema. The value may be invalid, so unions are
// resolved to their closest variant.

import { z } from 'zod'
import { isMapping } from '../base/merge.js'
import type { FieldPath } from './finding.js'

type Schema = z.core.$ZodType

/** The variant of a union that a value was probably meant as. */
export const chooseVariant = (options: readonly Schema[], value: unknown): Schema | undefined => {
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

  const countKnownKeys = (option: Schema): number =>
    option instanceof z.ZodObject
      ? Object.keys(value).filter((key) => Object.hasOwn(option.shape, key)).length
      : 0

  return mappings.toSorted((a, b) => countKnownKeys(b) - countKnownKeys(a))[0]
}

const unwrapOptional = (schema: Schema | undefined): Schema | undefined =>
  schema instanceof z.ZodOptional ? schema.unwrap() : schema

const resolveSchema = (schema: Schema | undefined, value: unknown): Schema | undefined => {
  const inner = unwrapOptional(schema)
  return inner instanceof z.ZodUnion
    ? resolveSchema(chooseVariant(inner.options, value), value)
    : inner
}

const getChildSchema = (schema: Schema | undefined, key: string | number): Schema | undefined => {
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
        getChildSchema(resolveSchema(schema, value), key),
        (value as Record<string | number, unknown> | undefined)?.[key],
        rest,
      )

/** The schema for the part of a value at a path. For a union, the closest variant. */
export const getSchemaAt = (schema: Schema, value: unknown, path: FieldPath): Schema | undefined =>
  resolveSchema(...descend(schema, value, path))

/** The variants of the union at a path. */
export const listVariantsAt = (
  schema: Schema,
  value: unknown,
  path: FieldPath,
): readonly Schema[] => {
  const union = unwrapOptional(descend(schema, value, path)[0])
  return union instanceof z.ZodUnion ? union.options : []
}

export type LeafMapper = (value: unknown, schema: Schema, path: FieldPath) => unknown

/** Copies a value, applying `map` to each leaf: a value for which the schema has no children. */
export const mapLeaves = (
  declaredSchema: Schema | undefined,
  value: unknown,
  path: FieldPath,
  map: LeafMapper,
): unknown => {
  const schema = resolveSchema(declaredSchema, value)
  if (!schema || value === undefined) return value

  const mapChild = (item: unknown, key: string | number): unknown =>
    mapLeaves(getChildSchema(schema, key), item, [...path, key], map)

  if (schema instanceof z.ZodArray && Array.isArray(value)) return value.map(mapChild)
  if (!isMapping(value) || !(schema instanceof z.ZodObject || schema instanceof z.ZodRecord)) {
    return map(value, schema, path)
  }

  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapChild(item, key)]))
}
