import { deepmergeCustom } from 'deepmerge-ts'

export type Mapping = Record<string, unknown>

export const isMapping = (value: unknown): value is Mapping =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const merge = deepmergeCustom({ mergeArrays: false, filterValues: false })

/**
 * Merges mappings at every depth. A later list or value replaces an earlier one, and keys keep the
 * position where they first appear.
 */
export const mergeDeeply = (...layers: (object | undefined)[]): Mapping =>
  merge({}, ...layers.filter(Boolean)) as Mapping
