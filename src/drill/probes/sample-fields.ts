import type { Sample } from './samples.js'

/**
 * A sample as a compact tuple: due time, duration, reason ('' = success), retry (1 success, 0
 * failure, -1 none), void. Monotonic clock, ms.
 */
export type SampleFields = [
  atMs: number,
  tookMs: number,
  reason: string,
  retry: 1 | 0 | -1,
  void_: 0 | 1,
]

const roundMs = (ms: number): number => Math.round(ms * 100) / 100

const encodeRetry = (retryOk: boolean | undefined): 1 | 0 | -1 => {
  if (retryOk === undefined) return -1
  return retryOk ? 1 : 0
}

export const encodeSample = ({
  atMs,
  tookMs,
  ok,
  why: reason,
  retryOk,
  void: isVoid,
}: Sample): SampleFields => [
  roundMs(atMs),
  roundMs(tookMs),
  ok ? '' : (reason ?? 'unknown'),
  encodeRetry(retryOk),
  isVoid ? 1 : 0,
]

export const decodeSample = ([atMs, tookMs, reason, retry, isVoid]: SampleFields): Sample => ({
  atMs,
  tookMs,
  ok: reason === '',
  ...(reason === '' ? {} : { why: reason }),
  ...(retry === -1 ? {} : { retryOk: retry === 1 }),
  ...(isVoid === 1 ? { void: true as const } : {}),
})
