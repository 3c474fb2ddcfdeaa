import { readlink } from 'node:fs/promises'
import { fallBackTo } from '../../../base/trace.js'
import type { Lab } from '../../../lab/lab.js'
import { mountedCgroups } from '../../../lab/mounted-cgroups.js'
import { runProcess } from '../../../machine/process.js'
import type { Interval } from '../samples.js'
import { MachineClock } from './clock.js'
import { ownerScript } from './owner-script.js'
import { Ownership } from './owners.js'

/** Longer than any fault and the recovery from it. */
const longestWatchMs = 3_600_000

/** The network namespace of a lab machine, as a path. Its pods have others. */
const networkOf = async (lab: Lab, machine: string): Promise<string> => {
  const desired = (await lab.fleet.machine(machine).sh('readlink /proc/1/ns/net')).stdout.trim()
  const oldestFirst = mountedCgroups(lab.paths.cgroup)
    .processesOf(machine)
    .toSorted((a, b) => a - b)
  for (const path of oldestFirst.map((pid) => `/proc/${pid}/ns/net`)) {
    if ((await readlink(path).catch(fallBackTo(''))) === desired) return path
  }

  throw new Error(`no process of ${machine} was found on this computer`)
}

/**
 * Observes the address on a lab machine with a process of this computer, which goes on while the
 * machine is frozen. A sampler on the machine would lose its session, and miss the first moments
 * after the thaw. Returns the function that ends the observation. That function throws if the
 * observation has failed.
 */
export const watchFromOutside = async (
  lab: Lab,
  machine: string,
  address: string,
): Promise<() => Promise<Interval[]>> => {
  const [own, clock, stop] = [new Ownership(), new MachineClock(true, 0), new AbortController()]
  const ended = runProcess(
    ['nsenter', `--net=${await networkOf(lab, machine)}`, '--', 'sh', '-s'],
    {
      stdin: ownerScript(address),
      onLine: (line) => own.line(line, clock),
      timeoutMs: longestWatchMs,
      signal: stop.signal,
    },
  ).then(
    () => new Error('the sampler has ended'),
    (error: unknown) => (stop.signal.aborted ? undefined : error),
  )

  return async () => {
    stop.abort()
    const error = await ended
    if (error) throw error
    return own.intervals(machine)
  }
}
