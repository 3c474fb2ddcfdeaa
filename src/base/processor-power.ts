import { generateKeyPairSync, sign, verify } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { discardError } from './trace.js'

/**
 * CPU time for one signature check of a TLS handshake on the reference, a core of an AMD EPYC at
 * 2.6 GHz.
 */
const referenceMs = 0.085
const [rounds, checksPerRound] = [5, 60]

const textOf = (path: string): string => {
  try {
    return readFileSync(path, 'utf8').trim()
  } catch (error) {
    // Each version of control groups has only its own files.
    discardError(error)
    return ''
  }
}

/**
 * The CPUs that the quota of a container allows, from "QUOTA PERIOD". Infinity without a quota,
 * which is `max` or -1.
 */
export const quotaOf = (text: string): number => {
  const [quota = Number.NaN, period = Number.NaN] = text.trim().split(/\s+/).map(Number)
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY
}

const usableProcessors = (): number => {
  const version1 = ['quota', 'period']
    .map((name) => textOf(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`))
    .join(' ')

  return Math.min(
    availableParallelism(),
    quotaOf(textOf('/sys/fs/cgroup/cpu.max')),
    quotaOf(version1),
  )
}

/**
 * Uses CPU time and the best of several rounds, so that other programs hardly change the result.
 */
const speedOfOne = (): number => {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const data = Buffer.alloc(64)
  const signature = sign('sha256', data, privateKey)

  const roundMs = (): number => {
    const before = process.cpuUsage()
    for (let i = 0; i < checksPerRound; i++) verify('sha256', data, publicKey, signature)
    const { user, system } = process.cpuUsage(before)
    return (user + system) / 1000
  }

  return (referenceMs * checksPerRound) / Math.min(...Array.from({ length: rounds }, roundMs))
}

/**
 * The power of all CPUs that this process may use, in reference cores. Takes some hundredths of a
 * second.
 */
export const processorPower = (): number => usableProcessors() * speedOfOne()
