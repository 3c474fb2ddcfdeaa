/**
 * Number of single-letter changes between two words. Two swapped neighbours count as one change
 * (optimal string alignment).
 */
const changes = (a: string, b: string): number => {
  let before: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, j) => j)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const replaced = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1)
      const swapped =
        i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
          ? (before[j - 2] ?? 0) + 1
          : Infinity

      row.push(Math.min((last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1, replaced, swapped))
    }

    before = last
    last = row
  }

  return last[b.length] ?? 0
}

/**
 * The known word that the user probably meant, ignoring case: the only one with this prefix, or the
 * nearest with at most a third of its letters wrong.
 */
export const nearestWord = (given: string, known: readonly string[]): string | undefined => {
  const lower = given.toLowerCase()
  const begun = known.filter((word) => lower.length > 1 && word.toLowerCase().startsWith(lower))
  if (begun.length === 1) return begun[0]

  const ranked = known
    .map((word) => ({ word, far: changes(lower, word.toLowerCase()) }))
    .sort((x, y) => x.far - y.far)
  const best = ranked[0]

  return best && best.far <= Math.max(1, Math.floor(Math.max(lower.length, best.word.length) / 3))
    ? best.word
    : undefined
}
