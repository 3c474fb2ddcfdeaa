const decimal: Readonly<Record<string, number>> = {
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

/** Whether Kubernetes reads the text as a quantity that is not negative. */
export const isQuantity = (text: string): boolean =>
  /^\+?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][-+]?\d+)?$/.test(text)

/**
 * A quantity of Kubernetes, such as `250m`, `1e3` or `2Gi`, in thousandths, so that sums of CPUs
 * are exact.
 */
export const parseMilliValue = (quantity = '0'): number => {
  const [, digits, prefix = '', binary] = /^(.*?)(?:([numkKMGTPE])(i)?)?$/.exec(quantity) ?? []
  const power = decimal[prefix === 'K' ? 'k' : prefix] ?? 0
  return Math.round(Number(digits) * (binary ? 1024 : 1000) ** power * 1000)
}
