/**
 * Reads a count, such as the number of rounds, from the environment. Throws for a value with which
 * nothing would be measured.
 */
export const readCountSetting = (variable: string, defaultCount: number): number => {
  const count = Number(process.env[variable] ?? defaultCount)
  if (!Number.isInteger(count) || count < 1) {
    throw new Error(`${variable} must be a whole number of at least 1`)
  }
  return count
}

/** The names in QUORATE_BENCH_ONLY, or all. Throws for a name that the benchmark does not have. */
export const selectCases = (names: readonly string[]): readonly string[] => {
  const selected = process.env.QUORATE_BENCH_ONLY?.split(',') ?? names
  const unknown = selected.find((name) => !names.includes(name))
  if (unknown !== undefined) {
    throw new Error(`QUORATE_BENCH_ONLY has "${unknown}", which is not one of: ${names.join(', ')}`)
  }

  return selected
}
