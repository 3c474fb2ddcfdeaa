import { describeError } from '../../base/describe-error.js'
import { fallBackTo } from '../../base/trace.js'
import { isPodTerminating } from '../../client/kubernetes-pod.js'
import { controlPlanes } from '../../model/cluster.js'
import { prefersDnsOnWorkers } from '../../render/coredns-scheduling.js'
import {
  type RebalanceContext,
  rebalanceCoredns,
  waitForCorednsPods,
} from '../../steps/coredns/rebalance.js'

export interface DnsPlacement {
  /** Whether a replica had fallen back to a control plane before the drill. */
  isOnControlPlane: boolean
  restore(signal: AbortSignal): Promise<void>
}

/**
 * Records where CoreDNS runs before a drill. A shutdown can move a replica to a control plane, so
 * `restore` moves it back if all replicas started on workers.
 */
export const trackDnsPlacement = async (
  ctx: RebalanceContext,
  listDnsNodes: () => Promise<string[]>,
): Promise<DnsPlacement> => {
  const { cluster, emit } = ctx
  // If the API is down, the checks before the drill report it.
  const dnsNodes: string[] = await listDnsNodes().catch(fallBackTo<string[]>([]))
  const isOnControlPlane = controlPlanes(cluster).some(({ name }) => dnsNodes.includes(name))

  const restore = async (signal: AbortSignal): Promise<void> => {
    if (isOnControlPlane || !prefersDnsOnWorkers(cluster)) return

    try {
      const movedCount = await rebalanceCoredns({ ...ctx, signal })
      if (movedCount > 0) {
        await waitForCorednsPods({ ...ctx, signal }, (pods) => !pods.some(isPodTerminating))
      }
    } catch (error) {
      if (signal.aborted) return

      const text = `CoreDNS was not moved back to the workers: ${describeError(error)}`
      emit({ type: 'note', level: 'warning', text })
    }
  }

  return { isOnControlPlane, restore }
}
