import { readFile, writeFile } from 'node:fs/promises'
import { discardError, fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'

/**
 * A kernel limit of this computer that all its machines share, because they use the same kernel.
 */
interface HostLimit {
  name: string
  /** Minimum value for the lab. */
  needed: number
  /** New value if the limit is too low: it leaves room for further labs. */
  desired: number
}

/**
 * Limits for a number of machines. Measured on clusters of seven machines, for each machine: 16
 * inotify instances (systemd, kubelet, containerd) with 113 watches, 18 keys, 110 threads, all
 * owned by root; pods need more. The kernel's default is 128 inotify instances (inotify(7)). All
 * namespaces share one neighbour table, which contains every pair of machines that communicate
 * (arp(7)).
 */
export const listHostLimits = (machineCount: number): HostLimit[] => {
  const neighbours = machineCount * (machineCount + 20)
  return [
    {
      name: 'fs.inotify.max_user_instances',
      needed: 40 + 20 * machineCount,
      desired: Math.max(8192, 40 * machineCount),
    },
    {
      name: 'fs.inotify.max_user_watches',
      needed: 500 * machineCount,
      desired: Math.max(524_288, 10_000 * machineCount),
    },
    // The processes of each container have a session keyring. root has a separate limit
    // (keyrings(7)).
    { name: 'kernel.keys.root_maxkeys', needed: 100 * machineCount, desired: 1_000_000 },
    { name: 'kernel.keys.root_maxbytes', needed: 10_000 * machineCount, desired: 25_000_000 },
    { name: 'kernel.pid_max', needed: 4096 + 500 * machineCount, desired: 4_194_304 },
    {
      name: 'kernel.threads-max',
      needed: 4096 + 500 * machineCount,
      desired: 4 * (4096 + 500 * machineCount),
    },
    { name: 'fs.file-max', needed: 20_000 * machineCount, desired: 50_000 * machineCount },
    { name: 'net.ipv4.neigh.default.gc_thresh3', needed: neighbours, desired: 4 * neighbours },
    {
      name: 'net.ipv4.neigh.default.gc_thresh2',
      needed: Math.ceil(neighbours / 2),
      desired: 2 * neighbours,
    },
  ]
}

const getSysctlPath = (name: string, root: string): string => `${root}/${name.replaceAll('.', '/')}`

/**
 * Raises limits of this computer that are too low for this number of machines; never lowers one.
 * Ignores limits that this kernel does not have. Reports the raised limits. Throws
 * kernel-limit-too-low if one is too low and cannot be raised. `root` is for tests.
 */
export const raiseHostLimits = async (
  machineCount: number,
  emit: Emit = () => undefined,
  root = '/proc/sys',
): Promise<void> => {
  const changes: string[] = []
  for (const { name, needed, desired } of listHostLimits(machineCount)) {
    const path = getSysctlPath(name, root)
    const current = Number(await readFile(path, 'utf8').catch(fallBackTo('NaN')))

    // Raised in advance, so that another lab of the same size fits.
    if (Number.isNaN(current) || current >= 2 * needed || current >= desired) continue

    try {
      await writeFile(path, String(desired))
      changes.push(`${name} ${current} -> ${desired}`)
    } catch (error) {
      if (current < needed) {
        throw problemError(
          'kernel-limit-too-low',
          { name, now: current, needed, wanted: desired, machines: machineCount },
          { cause: error },
        )
      }

      discardError(error)
    }
  }

  if (changes.length > 0) {
    emit({
      type: 'note',
      level: 'info',
      text: `raised limits of this computer: ${changes.join(', ')}`,
    })
  }
}
