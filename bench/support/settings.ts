/**
 * A number from the environment, such as that of rounds. Throws for one with which nothing would be
 * measured.
 */
export const countFrom = (variable: string, usual: number): number => {
  const count = Number(process.env[variable] ?? usual)
  if (!Number.isInteger(count) || count < 1) {
    throw new Error(`${variable} must be a whole number of at least 1`)
  }
  return count
}

/** The names in QUORATE_BENCH_ONLY, or all. Throws for a name that the benchmark does not have. */
export const chosenFrom = (all: readonly string[]): readonly string[] => {
  const chosen = process.env.QUORATE_BENCH_ONLY?.split(',') ?? all
  const unknown = chosen.find((name) => !all.includes(name))
  if (unknown !== undefined) {
    throw new Error(`QUORATE_BENCH_ONLY has "${unknown}", which is not one of: ${all.join(', ')}`)
  }

  return chosen
}
