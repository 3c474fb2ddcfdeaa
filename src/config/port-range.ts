/** Includes both ends. */
export interface PortRange {
  first: number
  last: number
}

/**
 * Parses `FIRST-LAST` like --service-node-port-range of kube-apiserver. Undefined if the text is
 * not a range.
 */
export const parsePortRange = (text: string): PortRange | undefined => {
  const match = /^(\d{1,5})-(\d{1,5})$/.exec(text.trim())
  const first = Number(match?.[1])
  const last = Number(match?.[2])
  return match && first >= 1 && last <= 65_535 && first <= last ? { first, last } : undefined
}
