/** The power of 1000 (or of 1024, before an `i`) that each SI prefix stands for. */
const prefixPowers: Readonly<Record<string, number>> = {
  n: -3,
  u: -2,
  m: -1,
  k: 1,
  M: 2,
  G: 3,
  T: 4,
  P: 5,
  E: 6,
}

/** Whether the text is a non-negative Kubernetes quantity. */
export const isQuantity = (text: string): boolean =>
  /^\+?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][-+]?\d+)?$/.test(text)

/**
 * Parses a Kubernetes quantity such as `250m`, `1e3` or `2Gi` into milli-units, so that sums of CPU
 * quantities are exact.
 */
export const parseMilliValue = (quantity = '0'): number => {
  const [, digits, prefix = '', binary] = /^(.*?)(?:([numkKMGTPE])(i)?)?$/.exec(quantity) ?? []
  const power = prefixPowers[prefix === 'K' ? 'k' : prefix] ?? 0
  return Math.round(Number(digits) * (binary ? 1024 : 1000) ** power * 1000)
}

/** Rounds a size to whole MiB, for messages. */
export const toMebibytes = (bytes: number): number => Math.round(bytes / 1024 ** 2)

export const formatMebibytes = (bytes: number): string => `${toMebibytes(bytes)} MiB`
