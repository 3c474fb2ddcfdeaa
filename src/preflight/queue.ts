import { fallBackTo } from '../base/trace.js'
import type { Fleet } from '../machine/fleet.js'
import { guestScript } from '../machine/guest-script.js'
import { runProcess } from '../machine/process.js'
import { type Cluster, nodes } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'

const timeoutMs = 30_000

const getScript = (): string => guestScript('preflight/queue.sh')

const parseKernelWithoutQueue = ({ stdout }: { stdout: string }): string | undefined =>
  /^no-queue (\S+)/m.exec(stdout)?.[1]

/** The release of this computer's kernel, if it cannot enforce the NetworkPolicies of a lab. */
export const findLocalKernelWithoutQueue = async (): Promise<string | undefined> =>
  parseKernelWithoutQueue(await runProcess(['sh', '-c', getScript()], { timeoutMs }))

/**
 * Rejects the NetworkPolicy add-on if a node's kernel does not support the nftables `queue`
 * statement. Lab machines share the local kernel. Unreachable hosts are reported elsewhere.
 */
export const inspectQueues = async (
  { cluster, fleet }: { cluster: Cluster; fleet: Fleet },
  skippedNodes: readonly string[],
): Promise<Problem[]> => {
  const targetNodes = nodes(cluster).filter(({ name }) => !skippedNodes.includes(name))
  if (cluster.addons?.networkPolicies !== true || targetNodes.length === 0) return []

  if (fleet.isLab) {
    const kernel = await findLocalKernelWithoutQueue()
    return kernel ? [problem('kernel-without-queue', { kernel, of: 'this computer' })] : []
  }

  const query = async (machine: string): Promise<Problem[]> => {
    const kernel = await fleet
      .machine(machine)
      .sh(getScript(), { timeoutMs })
      .then(parseKernelWithoutQueue, fallBackTo(undefined))

    return kernel ? [problem('kernel-without-queue', { kernel, of: machine }, { machine })] : []
  }

  return (await Promise.all(targetNodes.map(({ name }) => query(name)))).flat()
}
