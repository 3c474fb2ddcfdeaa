/**
 * Whether the tests run their longest variants: more years, more sequences, and every operation on
 * every kind of cluster. `scripts/test --release` sets this.
 */
export const isReleaseRun: boolean = process.env.QUORATE_TEST_RELEASE === '1'
