/**
 * Random numbers from 0 to 1, always the same for the same seed (mulberry32), so that a drill can
 * be repeated with the same choices.
 */
export const createSeededRandom = (seed: number): (() => number) => {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296
  }
}

/** The same elements in random order. */
export const toShuffled = <T>(list: readonly T[], random: () => number): T[] => {
  const entries = list.map((item) => ({ item, key: random() }))
  return entries.sort((a, b) => a.key - b.key).map(({ item }) => item)
}
