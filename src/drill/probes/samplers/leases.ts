// Records which machines lead kube-controller-manager and kube-scheduler during a drill.

import { monotonicMs, pause } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { getHolderHostname, getLeasesPath, type Lease } from '../../../client/kubernetes-lease.js'
import type { Interval } from '../samples.js'

const leasesPath = getLeasesPath('kube-system')
export const leaseNames = ['kube-controller-manager', 'kube-scheduler'] as const
export type LeaseName = (typeof leaseNames)[number]

interface Tenure {
  holder: string
  fromMs: number
  /** Last observed renewal. */
  renewedMs: number
  durationMs: number
  /** End of the lease, if another holder took over or it was released. */
  endMs?: number
}

/**
 * The holders of one lease over time, from its observed versions. Times are those of the
 * observation, on this computer's clock, so they are never too early.
 */
export class LeaseHistory {
  readonly held: Tenure[] = []
  #version = ''

  /** `resolveMachine` returns the machine for a host name, because a pod has its own host name. */
  constructor(
    private readonly resolveMachine: (hostname: string) => string = (hostname) => hostname,
  ) {}

  see(lease: Lease, nowMs: number): void {
    const { holderIdentity = '', leaseDurationSeconds = 15 } = lease.spec ?? {}
    if (lease.metadata.resourceVersion === this.#version) return

    this.#version = lease.metadata.resourceVersion ?? ''
    const lastTenure = this.held.at(-1)
    if (lastTenure && lastTenure.endMs === undefined && lastTenure.holder === holderIdentity) {
      lastTenure.renewedMs = nowMs
      lastTenure.durationMs = leaseDurationSeconds * 1000
      return
    }

    // After a lease has expired, it has no holder, even if nothing reports that.
    if (lastTenure && lastTenure.endMs === undefined) {
      lastTenure.endMs = Math.min(nowMs, lastTenure.renewedMs + lastTenure.durationMs)
    }

    if (holderIdentity !== '') {
      this.held.push({
        holder: holderIdentity,
        fromMs: nowMs,
        renewedMs: nowMs,
        durationMs: leaseDurationSeconds * 1000,
      })
    }
  }

  holder(nowMs: number): string | undefined {
    const lastTenure = this.held.at(-1)
    if (!lastTenure || lastTenure.endMs !== undefined) return undefined
    if (nowMs > lastTenure.renewedMs + lastTenure.durationMs) return undefined

    return this.resolveMachine(getHolderHostname(lastTenure.holder))
  }

  intervals(nowMs: number): Interval[] {
    return this.held.map(({ holder, fromMs, renewedMs, durationMs, endMs }) => ({
      fromMs,
      toMs: endMs ?? Math.min(nowMs, renewedMs + durationMs),
      label: this.resolveMachine(getHolderHostname(holder)),
    }))
  }
}

export interface LeaseSampler {
  intervals(lease: LeaseName): Interval[]
  holder(lease: LeaseName): string | undefined
}

/**
 * Watches the leader election leases on every API server directly, until the signal aborts. The
 * first server that reports a version determines its time, so the loss of one API server or of the
 * balancer hides nothing.
 */
export const sampleLeases = (
  apiServers: ReadonlyMap<string, KubernetesClient>,
  signal: AbortSignal,
  resolveMachine?: (hostname: string) => string,
): LeaseSampler => {
  const histories = new Map(
    leaseNames.map((name) => [name as string, new LeaseHistory(resolveMachine)]),
  )
  const newestVersions = new Map<string, number>()

  const recordLease = (lease: Lease): void => {
    const version = Number(lease.metadata.resourceVersion ?? 0)
    // Slower watches repeat what the fastest one has reported.
    if (version <= (newestVersions.get(lease.metadata.name) ?? 0)) return

    newestVersions.set(lease.metadata.name, version)
    histories.get(lease.metadata.name)?.see(lease, monotonicMs())
  }

  const watchLeases = async (client: KubernetesClient): Promise<void> => {
    while (!signal.aborted) {
      try {
        const list = await client.list<Lease>(leasesPath, { deadlineMs: 1500, signal })
        for (const lease of list.items) recordLease(lease)

        // Every holder renews its lease every few seconds. Without any event, the connection is
        // dead.
        const options = {
          deadlineMs: 1500,
          idleMs: 4000,
          signal,
          resourceVersion: list.metadata.resourceVersion ?? '',
        }

        for await (const event of client.watch<Lease>(leasesPath, options)) {
          if (event.type !== 'BOOKMARK') recordLease(event.object)
        }
      } catch (error) {
        // The server is down or cut off. The other watches continue, and this one reconnects.
        discardError(error)
      }

      if (!signal.aborted) await pause(300)
    }
  }

  for (const client of apiServers.values()) void watchLeases(client)

  return {
    intervals: (lease) => histories.get(lease)?.intervals(monotonicMs()) ?? [],
    holder: (lease) => histories.get(lease)?.holder(monotonicMs()),
  }
}
