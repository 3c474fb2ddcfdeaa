import { isDeepStrictEqual } from 'node:util'
import type { KubernetesObject } from '../../client/kubernetes-object.js'

/**
 * A field as in `managedFields`: `f:NAME` selects a field, `k:JSON` the item of a list with these
 * keys, and `v:JSON` the item with this value. It ends at a value that is managed as a whole, which
 * can be a list.
 */
export type FieldPath = readonly string[]

interface FieldSet {
  [segment: string]: FieldSet
}

type Fields = Record<string | number, unknown>

const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null

/**
 * The name or index that a segment selects. A declaration may omit a key that has a default, such
 * as the protocol of a port.
 */
const keyIn = (parent: Fields, segment: string): string | number => {
  if (segment.startsWith('f:')) return segment.slice(2)

  const desired = JSON.parse(segment.slice(2))

  const matches = (item: unknown): boolean =>
    segment.startsWith('k:')
      ? isFields(item) &&
        Object.entries(desired).every(
          ([key, value]) => item[key] === undefined || item[key] === value,
        )
      : isDeepStrictEqual(item, desired)

  return Array.isArray(parent) ? parent.findIndex(matches) : -1
}

export const valueAt = (object: unknown, path: FieldPath): unknown =>
  path.reduce(
    (parent, segment) => (isFields(parent) ? parent[keyIn(parent, segment)] : undefined),
    object,
  )

/** A copy of the object with other values in these fields. Undefined removes a field. */
export const withValues = (
  object: KubernetesObject,
  paths: readonly FieldPath[],
  valueFor: (path: FieldPath) => unknown,
): KubernetesObject => {
  // Through JSON, because the fields of a declaration can share one object.
  const copy = JSON.parse(JSON.stringify(object))
  for (const path of paths) {
    const parent = valueAt(copy, path.slice(0, -1))
    if (!isFields(parent)) continue

    const key = keyIn(parent, path.at(-1) ?? '')
    const value = valueFor(path)
    if (key === -1) continue

    if (value !== undefined) parent[key] = value
    else if (Array.isArray(parent)) parent.splice(Number(key), 1)
    else delete parent[key]
  }

  return copy
}

const leavesOf = (set: FieldSet, path: FieldPath = []): FieldPath[] =>
  Object.entries(set).flatMap(([segment, below]) => {
    if (segment === '.') return []
    return Object.keys(below).length === 0
      ? [[...path, segment]]
      : leavesOf(below, [...path, segment])
  })

const contains = (set: FieldSet, path: FieldPath): boolean =>
  path.reduce<FieldSet | undefined>((below, segment) => below?.[segment], set) !== undefined

interface ManagedFields {
  manager?: string
  operation?: string
  subresource?: string
  fieldsV1?: FieldSet
}

export const managedFieldsOf = ({ metadata }: KubernetesObject): ManagedFields[] =>
  (metadata.managedFields ?? []) as ManagedFields[]

/** The entry for what a manager has declared with server-side apply. */
export const appliedBy = (object: KubernetesObject, name: string): ManagedFields | undefined =>
  managedFieldsOf(object).find(
    ({ manager, operation, subresource }) =>
      manager === name && operation === 'Apply' && !subresource,
  )

/**
 * The fields that were last changed by none of the `own` managers. The API server removes a field
 * from a manager when another one changes it.
 */
export const foreignFields = (object: KubernetesObject, own: readonly string[]): FieldPath[] => {
  const setsOf = (isOwn: boolean): FieldSet[] =>
    managedFieldsOf(object)
      .filter(
        ({ manager = '', subresource }) =>
          own.includes(manager) === isOwn && subresource !== 'status',
      )
      .map((field) => field.fieldsV1 ?? {})

  const paths = setsOf(false).flatMap((set) => leavesOf(set))
  return [...new Map(paths.map((path) => [path.join('\n'), path])).values()].filter(
    (path) => !setsOf(true).some((set) => contains(set, path)),
  )
}
