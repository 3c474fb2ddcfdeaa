/** Returns one line per reason for skipping, with the ids of the faults that it applies to. */
export const formatSkippedFaults = (
  skippedFaults: readonly { id: string; because: string }[],
): string[] =>
  [...new Set(skippedFaults.map((fault) => fault.because))].map((reason) => {
    const ids = skippedFaults.filter(({ because }) => because === reason).map(({ id }) => id)
    return `${reason}: ${ids.join(', ')}`
  })
