/**
 * Longer than any test may run. A test that ends despite this deadline proves that it did not wait
 * for it, on a computer of any speed.
 */
export const neverMs = 3_600_000
