import type { Timing } from '../../model/timing.js'

/** Settings that are the same in every timing profile, but are part of report format version 1. */
export interface FixedTiming {
  vrrpVersion?: number
  redispatch?: boolean
  vrrpCheck: { kind?: string }
  backendCheck: { kind?: string; slowStartMs?: number }
}

/** Adds the fixed settings. Values recorded by an earlier release take precedence. */
export const withFixedTiming = (timing: Timing): Timing & FixedTiming => ({
  vrrpVersion: 3,
  redispatch: true,
  ...timing,
  vrrpCheck: { kind: 'http', ...timing.vrrpCheck },
  backendCheck: { kind: 'readyz', slowStartMs: 0, ...timing.backendCheck },
})
