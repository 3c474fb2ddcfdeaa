import type { Sample } from './samples.js'

/**
 * A sample as a short line: due time, duration, reason ('' = success), retry (1 success, 0 failure,
 * -1 none), void. Monotonic clock, ms.
 */
export type SampleFields = [
  atMs: number,
  tookMs: number,
  why: string,
  retry: 1 | 0 | -1,
  void_: 0 | 1,
]

const rounded = (ms: number): number => Math.round(ms * 100) / 100

export const fieldsOf = ({
  atMs,
  tookMs,
  ok,
  why,
  retryOk,
  void: isVoid,
}: Sample): SampleFields => [
  rounded(atMs),
  rounded(tookMs),
  ok ? '' : (why ?? 'unknown'),
  retryOk === undefined ? -1 : retryOk ? 1 : 0,
  isVoid ? 1 : 0,
]

export const sampleOf = ([atMs, tookMs, why, retry, isVoid]: SampleFields): Sample => ({
  atMs,
  tookMs,
  ok: why === '',
  ...(why === '' ? {} : { why }),
  ...(retry === -1 ? {} : { retryOk: retry === 1 }),
  ...(isVoid === 1 ? { void: true as const } : {}),
})
