import type { Timing } from '../../model/timing.js'

/** Settings that are the same in all profiles now. Reports of version 1 have them. */
export interface FixedTiming {
  vrrpVersion?: number
  redispatch?: boolean
  vrrpCheck: { kind?: string }
  backendCheck: { kind?: string; slowStartMs?: number }
}

/** The record of an earlier release keeps its own values. */
export const withFixedTiming = (timing: Timing): Timing & FixedTiming => ({
  vrrpVersion: 3,
  redispatch: true,
  ...timing,
  vrrpCheck: { kind: 'http', ...timing.vrrpCheck },
  backendCheck: { kind: 'readyz', slowStartMs: 0, ...timing.backendCheck },
})
