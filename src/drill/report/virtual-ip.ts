import { formatMs } from './format.js'

/** The holders of the virtual IP during one fault, from samples on the machines. */
export interface VirtualIpResult {
  /** Time without a holder, and with more than one. */
  gapMs: number
  splitMs: number
  /** The fault itself creates two holders, so they violate no limit. */
  splitExpected?: true
  /** Present if the victim needs time to notice that it is cut off: the limit of `splitMs`. */
  splitLimitMs?: number
  /**
   * Present if there must never be two holders: the longest overlap that the samples cannot rule
   * out. 0 means that there was none.
   */
  possibleSplitMs?: number
  /** Present if the address must stay on its machine: how often a balancer took it. */
  needlessMoves?: number
  /** The holder was frozen: how long two machines had the address after its thaw. */
  afterThawMs?: number
}

/** Describes whether, and for how long, two machines held the virtual IP. */
export const describeHolderOverlap = ({
  splitMs,
  possibleSplitMs = 0,
  afterThawMs,
}: VirtualIpResult): string => {
  if (afterThawMs !== undefined && splitMs > 0) {
    return `on two machines for ${formatMs(afterThawMs)} after the thaw`
  }
  if (splitMs >= 0.5) return `on two machines for ${formatMs(splitMs)}`

  return possibleSplitMs > 0
    ? `possibly on two machines for ${formatMs(possibleSplitMs)}`
    : 'never on two machines'
}

/**
 * Returns one line per outcome, with the ids of its faults. Only covers faults that required a
 * single holder or thawed a frozen one.
 */
export const formatHolderOverlaps = (
  faults: readonly { id: string; effectProof: { proven: boolean }; virtualIp?: VirtualIpResult }[],
): string[] => {
  const idsByOutcome = new Map<string, string[]>()
  for (const { id, effectProof, virtualIp } of faults) {
    if (!effectProof.proven || !virtualIp) continue
    if ((virtualIp.possibleSplitMs ?? virtualIp.afterThawMs) === undefined) continue

    const outcome = describeHolderOverlap(virtualIp)
    idsByOutcome.set(outcome, [...(idsByOutcome.get(outcome) ?? []), id])
  }

  return [...idsByOutcome].map(([outcome, faultIds]) => `${outcome}: ${faultIds.join(', ')}`)
}
