import { cpus, release } from 'node:os'

/** Reports what a benchmark could not measure. It continues with the rest, and exits with 1. */
export const notMeasured = (subject: string): void => {
  console.error(`NOT MEASURED: ${subject}`)
  process.exitCode = 1
}

/** Whether there is a value, and every run has one. */
export const isMeasured = (values: readonly number[]): boolean =>
  values.length > 0 && values.every(Number.isFinite)

/** Collects measurements by name, and prints each one on standard error. */
export const collect = (): {
  values: Record<string, number[]>
  note(name: string, value: number): void
} => {
  const values: Record<string, number[]> = {}

  const note = (name: string, value: number): void => {
    values[name] = [...(values[name] ?? []), value]
    console.error(`${name}: ${value.toFixed(2)}`)
  }

  return { values, note }
}

/** Median and spread of several measurements, in the given unit. */
export interface Figure {
  name: string
  unit: string
  values: number[]
  goal?: { at: 'most' | 'least'; value: number }
}

/** Converts collected seconds and request counts to figures, with their upper limits as goals. */
export const toFigures = (
  values: Readonly<Record<string, number[]>>,
  limits: Readonly<Record<string, number>>,
): Figure[] =>
  Object.entries(values).map(([name, samples]) => {
    const value = limits[name]
    const goal = value === undefined ? {} : { goal: { at: 'most' as const, value } }
    return { name, unit: name.includes('requests') ? '' : 's', values: samples, ...goal }
  })

const sorted = (values: readonly number[]): number[] => [...values].sort((a, b) => a - b)

export const median = (values: readonly number[]): number => {
  const ascending = sorted(values)
  const middle = Math.floor(ascending.length / 2)
  return ascending.length % 2 === 1
    ? (ascending[middle] ?? Number.NaN)
    : ((ascending[middle - 1] ?? Number.NaN) + (ascending[middle] ?? Number.NaN)) / 2
}

const formatNumber = (value: number): string =>
  Math.abs(value) < 10 ? value.toFixed(2) : value.toFixed(1)

/** Prints aligned columns on standard error. */
export const printColumns = (rows: readonly (readonly string[])[]): void => {
  const widths = rows[0]?.map((_, i) => Math.max(...rows.map((row) => (row[i] ?? '').length))) ?? []
  for (const row of rows) {
    console.error(
      row
        .map((cell, i) => cell.padEnd(widths[i] ?? 0))
        .join('  ')
        .trimEnd(),
    )
  }
}

/**
 * Prints a table on standard error, and JSON with facts about this computer on standard output. A
 * figure that lacks a value fails.
 */
export const report = (
  title: string,
  figures: readonly Figure[],
  facts: Readonly<Record<string, unknown>> = {},
): void => {
  const rows = figures.map((figure) => {
    if (!isMeasured(figure.values)) return [figure.name, 'not measured']

    const ascending = sorted(figure.values)
    const isMet =
      figure.goal &&
      (figure.goal.at === 'most'
        ? median(ascending) <= figure.goal.value
        : median(ascending) >= figure.goal.value)

    const goal = figure.goal
      ? `${figure.goal.at === 'most' ? '<=' : '>='} ${figure.goal.value}  ${isMet ? 'met' : 'MISSED'}`
      : ''
    const spread = `${formatNumber(ascending[0] ?? Number.NaN)} .. ${formatNumber(ascending.at(-1) ?? Number.NaN)}`

    return [
      figure.name,
      `${formatNumber(median(ascending))} ${figure.unit}`,
      spread,
      String(ascending.length),
      goal,
    ]
  })

  const table = [['figure', 'median', 'min .. max', 'n', 'goal'], ...rows]
  console.error(`\n${title}`)
  printColumns(table)

  const missing = figures
    .filter((figure) => !isMeasured(figure.values))
    .map((figure) => figure.name)
  if (figures.length === 0) missing.push(title)
  for (const name of missing) notMeasured(name)

  const data = figures
    .filter((figure) => isMeasured(figure.values))
    .map((figure) => ({
      ...figure,
      median: median(figure.values),
      min: Math.min(...figure.values),
      max: Math.max(...figure.values),
    }))

  const computer = {
    cpus: cpus().length,
    cpu: cpus()[0]?.model,
    kernel: release(),
    node: process.version,
  }

  console.log(
    JSON.stringify(
      {
        title,
        at: new Date().toISOString(),
        ...computer,
        ...facts,
        figures: data,
        notMeasured: missing,
      },
      undefined,
      2,
    ),
  )
}
