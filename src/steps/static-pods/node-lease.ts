// Keeps the node of a control plane Ready while its static pods restart. Its kubelet uses only the
// local API server, so it cannot renew its Lease meanwhile. After the grace period, Kubernetes would
// take the pods of this node out of their Services and later evict them, although they all run.

import { pause } from '../../base/clock.js'
import { discardError } from '../../base/trace.js'
import { formatMicroTime, type Lease, nodeLeasesPath } from '../../client/kubernetes-lease.js'
import type { Machine } from '../../machine/machine.js'
import type { StepContext } from '../context.js'

type LeaseContext = Pick<StepContext, 'api' | 'resetApiClient' | 'timing'>

const deadlineMs = 2000

/**
 * The node controller only checks that this time is later than the last one it has seen. The time
 * of this computer could be ahead of the machine's, and would then hide the kubelet's renewals.
 */
const advance = (renewTime: string): string => formatMicroTime(new Date(Date.parse(renewTime) + 1))

/**
 * Renews the Lease if it still has `lastRenewTime`, and the machine responds. Returns the time that
 * the Lease has afterwards.
 */
const renewIfOverdue = async (
  ctx: LeaseContext,
  machine: Machine,
  lastRenewTime: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> => {
  const client = await ctx.api(deadlineMs)
  if (!client) return lastRenewTime

  const path = `${nodeLeasesPath}/${machine.name}`
  const lease = await client.find<Lease>(path, { deadlineMs, signal })
  const renewTime = lease?.spec?.renewTime
  if (!lease || renewTime === undefined || renewTime !== lastRenewTime) return renewTime

  // A machine that fails during the restart must become NotReady like any other.
  await machine.sh('true', { timeoutMs: 5000, signal })

  const renewal = {
    metadata: { resourceVersion: lease.metadata.resourceVersion },
    spec: { renewTime: advance(renewTime) },
  }
  await client.patch(path, renewal, { deadlineMs, signal })

  return renewal.spec.renewTime
}

const keepRenewing = async (
  ctx: LeaseContext,
  machine: Machine,
  signal: AbortSignal,
): Promise<void> => {
  // As often as the kubelet does (nodeLeaseRenewIntervalFraction).
  const intervalMs = ctx.timing.node.leaseDurationMs / 4
  let renewTime: string | undefined

  while (!signal.aborted) {
    try {
      renewTime = await renewIfOverdue(ctx, machine, renewTime, signal)
    } catch (error) {
      // The API server in use may be the one that restarts.
      discardError(error)
      if (!signal.aborted) ctx.resetApiClient()
    }

    await pause(intervalMs, signal)
  }
}

/**
 * Runs `restart`, and meanwhile renews the Lease of the machine's node through another API server
 * whenever its kubelet does not. A failed renewal does not affect the restart.
 */
export const withNodeLease = async <T>(
  ctx: LeaseContext,
  machine: Machine,
  restart: () => Promise<T>,
): Promise<T> => {
  const stop = new AbortController()
  const renewals = keepRenewing(ctx, machine, stop.signal)

  try {
    return await restart()
  } finally {
    stop.abort(new Error('the restart is over'))
    await renewals
  }
}
