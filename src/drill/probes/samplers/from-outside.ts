import { readlink } from 'node:fs/promises'
import { fallBackTo } from '../../../base/trace.js'
import { detectCgroups } from '../../../lab/detect-cgroups.js'
import type { Lab } from '../../../lab/lab.js'
import { runProcess } from '../../../machine/process.js'
import type { Interval } from '../samples.js'
import { MachineClock } from './clock.js'
import { renderAddressWatchScript } from './owner-script.js'
import { AddressOwnership } from './owners.js'

/** Longer than any fault and the recovery from it. */
const watchTimeoutMs = 3_600_000

/** The network namespace of a lab machine, as a path. Its pods have separate namespaces. */
const findNetworkNamespace = async (lab: Lab, machine: string): Promise<string> => {
  const { stdout } = await lab.fleet.machine(machine).sh('readlink /proc/1/ns/net')
  const namespaceId = stdout.trim()

  const pidsOldestFirst = detectCgroups(lab.paths.cgroup)
    .listProcesses(machine)
    .toSorted((a, b) => a - b)
  for (const path of pidsOldestFirst.map((pid) => `/proc/${pid}/ns/net`)) {
    if ((await readlink(path).catch(fallBackTo(''))) === namespaceId) return path
  }

  throw new Error(`no process of ${machine} was found on this computer`)
}

/**
 * Observes the address on a lab machine from a local process, which keeps running while the
 * machine is frozen. A sampler on the machine would lose its session, and miss the first moments
 * after the thaw. Returns the function that stops the observation. That function throws if the
 * observation has failed.
 */
export const watchFromOutside = async (
  lab: Lab,
  machine: string,
  address: string,
): Promise<() => Promise<Interval[]>> => {
  const ownership = new AddressOwnership()
  const clock = new MachineClock(true, 0)
  const controller = new AbortController()
  const namespacePath = await findNetworkNamespace(lab, machine)

  const exitError = runProcess(['nsenter', `--net=${namespacePath}`, '--', 'sh', '-s'], {
    stdin: renderAddressWatchScript(address),
    onLine: (line) => ownership.line(line, clock),
    timeoutMs: watchTimeoutMs,
    signal: controller.signal,
  }).then(
    () => new Error('the sampler has ended'),
    (error: unknown) => (controller.signal.aborted ? undefined : error),
  )

  return async () => {
    controller.abort()
    const error = await exitError
    if (error) throw error
    return ownership.intervals(machine)
  }
}
