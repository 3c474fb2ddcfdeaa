export type Mapping = Record<string, unknown>

export const isMapping = (value: unknown): value is Mapping =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const mergeTwo = (below: Mapping, above: Mapping): Mapping => ({
  ...below,
  ...Object.fromEntries(
    Object.entries(above).map(([key, value]) => {
      const before = below[key]
      return [key, isMapping(before) && isMapping(value) ? mergeTwo(before, value) : value]
    }),
  ),
})

/**
 * Merges mappings at every depth. A later list or value replaces an earlier one, and keys keep the
 * place where they first appear.
 */
export const mergeDeeply = (...layers: (object | undefined)[]): Mapping =>
  layers.reduce<Mapping>((merged, layer) => mergeTwo(merged, (layer ?? {}) as Mapping), {})
