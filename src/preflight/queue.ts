import { fallBackTo } from '../base/trace.js'
import type { Fleet } from '../machine/fleet.js'
import { guestScript } from '../machine/guest-script.js'
import { runProcess } from '../machine/process.js'
import { type Cluster, nodes } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'

const timeoutMs = 30_000

const kernelWithoutQueue = ({ stdout }: { stdout: string }): string | undefined =>
  /^no-queue (\S+)/m.exec(stdout)?.[1]

/**
 * Refuses the add-on for NetworkPolicies if the kernel of a node lacks `queue` of nftables. Asks
 * the nodes that are not `skipped`. The machines of a lab have the kernel of this computer. A host
 * that does not respond is reported by others.
 */
export const inspectQueues = async (
  { cluster, fleet }: { cluster: Cluster; fleet: Fleet },
  skipped: readonly string[],
): Promise<Problem[]> => {
  const asked = nodes(cluster).filter(({ name }) => !skipped.includes(name))
  if (!cluster.addons?.networkPolicies || asked.length === 0) return []

  const script = guestScript('preflight/queue.sh')
  if (fleet.isLab) {
    const kernel = kernelWithoutQueue(await runProcess(['sh', '-c', script], { timeoutMs }))
    return kernel ? [problem('kernel-without-queue', { kernel, of: 'this computer' })] : []
  }

  const query = async (machine: string): Promise<Problem[]> => {
    const kernel = await fleet
      .machine(machine)
      .sh(script, { timeoutMs })
      .then(kernelWithoutQueue, fallBackTo(undefined))

    return kernel ? [problem('kernel-without-queue', { kernel, of: machine }, { machine })] : []
  }

  return (await Promise.all(asked.map(({ name }) => query(name)))).flat()
}
