import { milliseconds } from './format.js'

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
   * Present if there must never be two holders: the longest time with two that the samples cannot
   * rule out. 0 is the proof.
   */
  possibleSplitMs?: number
  /** Present if the address must stay on its machine: how often a balancer took it. */
  needlessMoves?: number
  /** The holder was frozen: how long two machines had the address after its thaw. */
  afterThawMs?: number
}

/** Whether the address had two holders, in words. */
export const holdersInWords = ({
  splitMs,
  possibleSplitMs = 0,
  afterThawMs,
}: VirtualIpResult): string => {
  if (afterThawMs !== undefined && splitMs > 0) {
    return `on two machines for ${milliseconds(afterThawMs)} after the thaw`
  }
  if (splitMs >= 0.5) return `on two machines for ${milliseconds(splitMs)}`

  return possibleSplitMs > 0
    ? `possibly on two machines for ${milliseconds(possibleSplitMs)}`
    : 'never on two machines'
}

/**
 * One line for each result of the faults in which a single holder was required or a holder thawed,
 * with the ids of the faults.
 */
export const holderLines = (
  faults: readonly { id: string; effectProof: { proven: boolean }; virtualIp?: VirtualIpResult }[],
): string[] => {
  const ids = new Map<string, string[]>()
  for (const { id, effectProof, virtualIp } of faults) {
    if (
      !effectProof.proven ||
      !virtualIp ||
      (virtualIp.possibleSplitMs ?? virtualIp.afterThawMs) === undefined
    ) {
      continue
    }

    const says = holdersInWords(virtualIp)
    ids.set(says, [...(ids.get(says) ?? []), id])
  }

  return [...ids].map(([says, named]) => `${says}: ${named.join(', ')}`)
}
