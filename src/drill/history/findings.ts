import type { Operation, PropertyId, PropertyVerdict, WatchEvent, Witness } from './types.js'

export const propertyTitles: Record<PropertyId, string> = {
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
  private best: { size: number; atMs: number; buildWitness: () => Witness } | undefined

  constructor(readonly property: PropertyId) {}

  /**
   * Records a violation. `describe` is called only for the example that is kept, because a broken
   * history can contain a hundred thousand violations.
   */
  violated(
    describe: () => string,
    operations: readonly (Operation | undefined)[],
    events: readonly (WatchEvent | undefined)[] = [],
  ): void {
    this.violations++

    const ops = operations.filter((operation) => operation !== undefined)
    const watchEvents = events.filter((event) => event !== undefined)
    const size = ops.length + watchEvents.length
    const times = [...ops.map((op) => op.endMs), ...watchEvents.map((event) => event.atMs)]
    const atMs = times.reduce((latestMs, ms) => Math.max(latestMs, ms), 0)

    if (this.best && this.best.size < size) return
    if (this.best?.size === size && this.best.atMs <= atMs) return

    const uniqueOps = [...new Set(ops)].sort((a, b) => a.startMs - b.startMs)
    this.best = {
      size,
      atMs,
      buildWitness: () => ({
        says: describe(),
        operations: uniqueOps,
        events: [...new Set(watchEvents)],
      }),
    }
  }

  /**
   * Returns the verdict. `summary` describes what was checked. With `unknownReason`, a property
   * without violations is reported as unknown instead of valid.
   */
  close(summary: string, unknownReason?: string): PropertyVerdict {
    const { property, checked, violations } = this
    const common = { property, title: propertyTitles[property], checked, violations }
    if (this.best) {
      const violationCount =
        violations === 1 ? 'one violation' : `${violations} violations; the shortest is shown`
      return {
        ...common,
        verdict: 'violated',
        because: `${summary}: ${violationCount}`,
        witness: this.best.buildWitness(),
      }
    }

    if (unknownReason !== undefined) {
      return { ...common, verdict: 'unknown', because: unknownReason }
    }

    return { ...common, verdict: 'valid', because: summary }
  }
}

/** Unlike `plural` of the reports, this writes 48210 without a thousands separator. */
export const plainPlural = (count: number, singular: string, pluralForm = `${singular}s`): string =>
  `${count} ${count === 1 ? singular : pluralForm}`
