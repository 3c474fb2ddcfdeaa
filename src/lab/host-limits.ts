import { readFile, writeFile } from 'node:fs/promises'
import { discardError, fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'

/** A kernel limit of this computer that all its machines share, because they use the same kernel. */
interface HostLimit {
  name: string
  /** Minimum value for the lab. */
  needed: number
  /** New value if the limit is too low: it leaves room for further labs. */
  wanted: number
}

/**
 * Limits for a number of machines. Measured on clusters of seven machines, for each machine: 16 inotify instances (systemd, kubelet,
 * containerd) with 113 watches, 18 keys, 110 threads, all owned by root; pods need more. The kernel's default is 128 inotify instances
 * (inotify(7)). All namespaces share one neighbour table, which contains every pair of machines that communicate (arp(7)).
 */
export const limitsFor = (machines: number): HostLimit[] => {
  const neighbours = machines * (machines + 20)
  return [
    { name: 'fs.inotify.max_user_instances', needed: 40 + 20 * machines, wanted: Math.max(8192, 40 * machines) },
    { name: 'fs.inotify.max_user_watches', needed: 500 * machines, wanted: Math.max(524_288, 10_000 * machines) },
    // The processes of each container have a session keyring. root has a separate limit (keyrings(7)).
    { name: 'kernel.keys.root_maxkeys', needed: 100 * machines, wanted: 1_000_000 },
    { name: 'kernel.keys.root_maxbytes', needed: 10_000 * machines, wanted: 25_000_000 },
    { name: 'kernel.pid_max', needed: 4096 + 500 * machines, wanted: 4_194_304 },
    { name: 'kernel.threads-max', needed: 4096 + 500 * machines, wanted: 4 * (4096 + 500 * machines) },
    { name: 'fs.file-max', needed: 20_000 * machines, wanted: 50_000 * machines },
    { name: 'net.ipv4.neigh.default.gc_thresh3', needed: neighbours, wanted: 4 * neighbours },
    { name: 'net.ipv4.neigh.default.gc_thresh2', needed: Math.ceil(neighbours / 2), wanted: 2 * neighbours },
  ]
}

const pathOf = (name: string, root: string): string => `${root}/${name.replaceAll('.', '/')}`

/**
 * Raises limits of this computer that are too low for this number of machines; never lowers one. Ignores limits that this kernel does not
 * have. Reports the raised limits. Throws kernel-limit-too-low if one is too low and cannot be raised. `root` is for tests.
 */
export const raiseHostLimits = async (machines: number, emit: Emit = () => undefined, root = '/proc/sys'): Promise<void> => {
  const raised: string[] = []
  for (const { name, needed, wanted } of limitsFor(machines)) {
    const path = pathOf(name, root)
    const now = Number(await readFile(path, 'utf8').catch(fallBackTo('NaN')))
    // Raised in advance, so that another lab of the same size fits.
    if (Number.isNaN(now) || now >= 2 * needed || now >= wanted) continue
    try {
      await writeFile(path, String(wanted))
      raised.push(`${name} ${now} -> ${wanted}`)
    } catch (error) {
      if (now < needed) throw problemError('kernel-limit-too-low', { name, now, needed, wanted, machines }, { cause: error })
      discardError(error)
    }
  }
  if (raised.length > 0) emit({ type: 'note', level: 'info', text: `raised limits of this computer: ${raised.join(', ')}` })
}
