/** Groups the faults that were left out by their reason. */
export const leftOutLines = (leftOut: readonly { id: string; because: string }[]): string[] =>
  [...new Set(leftOut.map((one) => one.because))].map((reason) => {
    const ids = leftOut.flatMap(({ id, because }) => (because === reason ? [id] : []))
    return `${reason}: ${ids.join(', ')}`
  })
