export type Mapping = Record<string, unknown>

export const isMapping = (value: unknown): value is Mapping =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const mergeTwo = (base: Mapping, override: Mapping): Mapping => {
  const mergedEntries = Object.entries(override).map(([key, value]) => {
    const baseValue = base[key]
    return [key, isMapping(baseValue) && isMapping(value) ? mergeTwo(baseValue, value) : value]
  })

  return { ...base, ...Object.fromEntries(mergedEntries) }
}

/**
 * Merges mappings at every depth. A later list or value replaces an earlier one, and keys keep the
 * position where they first appear.
 */
export const mergeDeeply = (...layers: (object | undefined)[]): Mapping =>
  layers.reduce<Mapping>((merged, layer) => mergeTwo(merged, (layer ?? {}) as Mapping), {})
