import { fallBackTo } from '../base/trace.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { EtcdDiskFacts } from './live.js'

const units: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000 }

/** Milliseconds of a duration in the format of Go, for example `1m2.5s`. */
const durationOf = (text: string): number =>
  [...text.matchAll(/([\d.]+)(ms|m|s)/g)].reduce(
    (sum, [, value, unit = '']) => sum + Number(value) * (units[unit] ?? 0),
    0,
  )

/**
 * Reads from the log of the etcd member on a machine how often its disk was slow. Empty if the log
 * cannot be read.
 */
export const observeEtcdDisk = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
  logs = '/var/log/pods',
  limited = '/run/quorate-disk-limited',
): Promise<EtcdDiskFacts[]> => {
  const options = { timeoutMs: deadlineMs, ...(signal ? { signal } : {}) }
  const result = await machine
    .sh(guestScript('observe/slow-writes.sh', { logs, limited }), options)
    .catch(fallBackTo(undefined))
  if (!result) return []

  const took = result.stdout
    .split('\n')
    .filter((line) => /^[\d.]+(ms|m|s)/.test(line))
    .map(durationOf)

  return [{ machine: machine.name, slow: took.length, longestMs: Math.max(0, ...took) }]
}
