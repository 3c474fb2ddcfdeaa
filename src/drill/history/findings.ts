import type { Operation, PropertyId, PropertyVerdict, WatchEvent, Witness } from './types.js'

export const titles: Record<PropertyId, string> = {
  'acknowledged-writes-present': 'Every acknowledged write exists at the end, at every source',
  'refused-writes-absent': 'No data exists that was rejected or never written',
  'writes-applied-once': 'Every write was applied at most once',
  'compare-and-swap-chain': 'No compare-and-swap succeeded on an outdated version',
  'revisions-monotone': 'Revisions never decrease',
  'one-content-per-revision': 'All sources agree on each revision',
  'reads-fresh': 'No read returns older data than was acknowledged before',
  'watch-ordered': 'Every watch delivers events in order and only once',
  'watch-complete': 'Every watch delivers all events, also after reconnecting',
  'register-linearizable': 'The operations on each key have one valid order',
  'hashes-equal': 'All members have the same data at the same revision',
}

/**
 * Collects violations of one property. Keeps the example with the fewest records; of several, the
 * earliest.
 */
export class Findings {
  checked = 0
  violations = 0
  private best: { size: number; atMs: number; make: () => Witness } | undefined

  constructor(readonly property: PropertyId) {}

  /**
   * `says` is called only for the example that is kept, because a broken history can contain a
   * hundred thousand violations.
   */
  violated(
    says: () => string,
    operations: readonly (Operation | undefined)[],
    events: readonly (WatchEvent | undefined)[] = [],
  ): void {
    this.violations++
    const ops = operations.filter((operation) => operation !== undefined)
    const seen = events.filter((event) => event !== undefined)
    const size = ops.length + seen.length
    const atMs = [...ops.map((op) => op.endMs), ...seen.map((one) => one.atMs)].reduce(
      (a, b) => Math.max(a, b),
      0,
    )
    if (
      this.best &&
      (this.best.size < size || (this.best.size === size && this.best.atMs <= atMs))
    ) {
      return
    }

    const unique = [...new Set(ops)].sort((a, b) => a.startMs - b.startMs)
    this.best = {
      size,
      atMs,
      make: () => ({ says: says(), operations: unique, events: [...new Set(seen)] }),
    }
  }

  /**
   * `because` describes what was checked. `unknown` is the reason why a property is not valid
   * although there is no violation.
   */
  close(because: string, unknown?: string): PropertyVerdict {
    const { property, checked, violations } = this
    const common = { property, title: titles[property], checked, violations }
    if (this.best) {
      const more =
        violations === 1 ? 'one violation' : `${violations} violations; the shortest is shown`
      return {
        ...common,
        verdict: 'violated',
        because: `${because}: ${more}`,
        witness: this.best.make(),
      }
    }

    if (unknown !== undefined) return { ...common, verdict: 'unknown', because: unknown }

    return { ...common, verdict: 'valid', because }
  }
}

export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${count} ${count === 1 ? one : many}`
