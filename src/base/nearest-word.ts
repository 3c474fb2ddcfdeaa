/**
 * Number of single-letter changes between two words. Two swapped neighbours count as one change
 * (optimal string alignment).
 */
const getEditDistance = (a: string, b: string): number => {
  let secondLastRow: number[] = []
  let lastRow = Array.from({ length: b.length + 1 }, (_, j) => j)

  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const deletion = (lastRow[j] ?? 0) + 1
      const insertion = (row[j - 1] ?? 0) + 1
      const substitution = (lastRow[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1)
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      const transposition = isSwapped ? (secondLastRow[j - 2] ?? 0) + 1 : Infinity

      row.push(Math.min(deletion, insertion, substitution, transposition))
    }

    secondLastRow = lastRow
    lastRow = row
  }

  return lastRow[b.length] ?? 0
}

/**
 * Finds the candidate that the user probably meant, ignoring case: the only one with this prefix,
 * or the nearest with at most a third of its letters wrong.
 */
export const findNearestWord = (
  input: string,
  candidates: readonly string[],
): string | undefined => {
  const lowerInput = input.toLowerCase()
  const prefixMatches = candidates.filter(
    (word) => lowerInput.length > 1 && word.toLowerCase().startsWith(lowerInput),
  )
  if (prefixMatches.length === 1) return prefixMatches[0]

  const [nearest] = candidates
    .map((word) => ({ word, distance: getEditDistance(lowerInput, word.toLowerCase()) }))
    .sort((a, b) => a.distance - b.distance)
  if (!nearest) return undefined

  const length = Math.max(lowerInput.length, nearest.word.length)
  const maxDistance = Math.max(1, Math.floor(length / 3))
  return nearest.distance <= maxDistance ? nearest.word : undefined
}
