// Estimates this computer's CPU capacity: the number of usable CPUs, times their speed in a short
// benchmark relative to a reference core.

import { generateKeyPairSync, sign, verify } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { discardError } from './trace.js'

/**
 * CPU time for one signature check of a TLS handshake on the reference, a core of an AMD EPYC at
 * 2.6 GHz.
 */
const referenceMs = 0.085
const rounds = 5
const checksPerRound = 60

const readCgroupFile = (path: string): string => {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch (error) {
    // The files of cgroup v1 do not exist under v2, and vice versa.
    discardError(error)
    return ''
  }
}

/**
 * Converts a cgroup quota, "QUOTA PERIOD", to a number of CPUs. Returns Infinity if there is no
 * limit (`max` or -1).
 */
export const parseCpuQuota = (text: string): number => {
  const [quota = Number.NaN, period = Number.NaN] = text.trim().split(/\s+/).map(Number)
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY
}

const countUsableCpus = (): number => {
  const cgroupV1Quota = ['quota', 'period']
    .map((name) => readCgroupFile(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`))
    .join(' ')

  return Math.min(
    availableParallelism(),
    parseCpuQuota(readCgroupFile('/sys/fs/cgroup/cpu.max')),
    parseCpuQuota(cgroupV1Quota),
  )
}

/**
 * The speed of one core, relative to the reference. Uses CPU time and the best of several rounds,
 * so that other processes hardly affect the result.
 */
const measureCoreSpeed = (): number => {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const data = Buffer.alloc(64)
  const signature = sign('sha256', data, privateKey)

  const measureRoundMs = (): number => {
    const startUsage = process.cpuUsage()
    for (let i = 0; i < checksPerRound; i++) verify('sha256', data, publicKey, signature)
    const { user, system } = process.cpuUsage(startUsage)
    return (user + system) / 1000
  }

  const fastestRoundMs = Math.min(...Array.from({ length: rounds }, measureRoundMs))
  return (referenceMs * checksPerRound) / fastestRoundMs
}

/**
 * The power of all CPUs that this process may use, in reference cores. Takes some hundredths of a
 * second.
 */
export const measureCpuPower = (): number => countUsableCpus() * measureCoreSpeed()
