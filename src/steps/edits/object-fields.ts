// Reads `metadata.managedFields`, to find out which field manager owns each field of an object.

import { isDeepStrictEqual } from 'node:util'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { FieldSet, ManagedFieldsEntry } from '../../model/kubernetes-object.js'

/**
 * The path of a field, in the notation of `managedFields`: `f:NAME` selects a field, `k:JSON` the
 * item of a list with these keys, and `v:JSON` the item with this value. It ends at a value that is
 * managed as a whole, which can be a list.
 */
export type FieldPath = readonly string[]

type Fields = Record<string | number, unknown>

const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null

/**
 * Returns the field name or list index that a path segment selects, or -1 if no item matches. A
 * manifest may omit a list key that has a default, such as the protocol of a port.
 */
const resolveSegment = (parent: Fields, segment: string): string | number => {
  if (segment.startsWith('f:')) return segment.slice(2)

  const selector = JSON.parse(segment.slice(2))

  const matches = (item: unknown): boolean => {
    if (!segment.startsWith('k:')) return isDeepStrictEqual(item, selector)
    if (!isFields(item)) return false

    return Object.entries(selector).every(
      ([key, value]) => item[key] === undefined || item[key] === value,
    )
  }

  return Array.isArray(parent) ? parent.findIndex(matches) : -1
}

export const getFieldValue = (object: unknown, path: FieldPath): unknown => {
  let value = object
  for (const segment of path) {
    if (!isFields(value)) return undefined
    value = value[resolveSegment(value, segment)]
  }

  return value
}

/**
 * Returns a copy of the object with new values at `paths`. An undefined value removes the field.
 */
export const withFieldValues = (
  object: KubernetesObject,
  paths: readonly FieldPath[],
  getValue: (path: FieldPath) => unknown,
): KubernetesObject => {
  // Copy through JSON, because several fields of a manifest can refer to the same object.
  const copy = JSON.parse(JSON.stringify(object))

  for (const path of paths) {
    const parent = getFieldValue(copy, path.slice(0, -1))
    if (!isFields(parent)) continue

    const key = resolveSegment(parent, path.at(-1) ?? '')
    const value = getValue(path)
    if (key === -1) continue

    if (value !== undefined) parent[key] = value
    else if (Array.isArray(parent)) parent.splice(Number(key), 1)
    else delete parent[key]
  }

  return copy
}

const listLeafPaths = (set: FieldSet, path: FieldPath = []): FieldPath[] =>
  Object.entries(set).flatMap(([segment, children]) => {
    if (segment === '.') return []

    const childPath = [...path, segment]
    const isLeaf = Object.keys(children).length === 0
    return isLeaf ? [childPath] : listLeafPaths(children, childPath)
  })

const contains = (set: FieldSet, path: FieldPath): boolean =>
  path.reduce<FieldSet | undefined>((children, segment) => children?.[segment], set) !== undefined

export const getManagedFields = ({ metadata }: KubernetesObject): ManagedFieldsEntry[] =>
  metadata.managedFields ?? []

/** Finds the `managedFields` entry for what a field manager has set with server-side apply. */
export const findApplyEntry = (
  object: KubernetesObject,
  name: string,
): ManagedFieldsEntry | undefined =>
  getManagedFields(object).find(
    ({ manager, operation, subresource }) =>
      manager === name && operation === 'Apply' && !subresource,
  )

/**
 * Lists the fields that belong only to field managers other than `ownManagers`. The API server
 * takes a field away from its manager when another manager changes it.
 */
export const listForeignFields = (
  object: KubernetesObject,
  ownManagers: readonly string[],
): FieldPath[] => {
  const ownSets: FieldSet[] = []
  const foreignSets: FieldSet[] = []

  for (const { manager = '', subresource, fieldsV1 } of getManagedFields(object)) {
    if (subresource === 'status') continue

    if (ownManagers.includes(manager)) ownSets.push(fieldsV1 ?? {})
    else foreignSets.push(fieldsV1 ?? {})
  }

  const paths = foreignSets.flatMap((set) => listLeafPaths(set))
  const uniquePaths = new Map(paths.map((path) => [path.join('\n'), path])).values()
  return [...uniquePaths].filter((path) => !ownSets.some((set) => contains(set, path)))
}
