// Detects that a machine is still running although SSH fails, so that it is not fenced or removed
// as if it were dead.

import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { type Lease, nodeLeasesPath } from '../client/kubernetes-lease.js'
import { queryApiServer } from '../drain/access.js'
import { balancers, hasVirtualIp, type MachineSpec } from '../model/cluster.js'
import { toMachineName } from '../model/host-names.js'
import { hasAnyVirtualIp } from '../observe/machine-facts.js'
import type { StepContext } from './context.js'

/**
 * Watches a node's Lease for a renewal, for half of its duration. A running kubelet renews it after
 * a quarter (kubelet: nodeLeaseRenewIntervalFraction).
 */
export const isRenewingLease = async (ctx: StepContext, node: string): Promise<boolean> => {
  const path = `${nodeLeasesPath}/${node}`
  const readLease = async (): Promise<Lease['spec']> =>
    (await queryApiServer(ctx, (client) => client.find<Lease>(path)))?.spec

  const { renewTime: firstRenewTime, leaseDurationSeconds = 0 } = (await readLease()) ?? {}
  if (firstRenewTime === undefined) return false

  // The kubelet may still use a previously configured lease duration.
  const withinMs = Math.max(ctx.timing.node.leaseDurationMs, 1000 * leaseDurationSeconds) / 2
  const waitsFor = `the kubelet of ${node} to renew its lease, if it still runs`
  const retryOptions = { waitsFor, everyMs: 500, withinMs, signal: ctx.signal }
  const isRenewed = async (): Promise<true | undefined> => {
    const lease = await readLease()
    return lease?.renewTime === firstRenewTime ? undefined : true
  }

  return until<boolean>(retryOptions, isRenewed, () => false)
}

/** Whether clients reach the API at a virtual IP that no machine of the cluster has. */
const hasVirtualIpElsewhere = async (ctx: StepContext): Promise<boolean> => {
  const names = [
    ...balancers(ctx.cluster).map((balancer) => balancer.name),
    ...ctx.previousBalancers,
  ]
  const balancerFacts = await Promise.all(
    names.map((name) => ctx.facts(name).catch(fallBackTo(undefined))),
  )

  // An unreachable balancer may hold the virtual IP.
  const mayBeOnBalancer = balancerFacts.some(
    (facts) => facts === undefined || hasAnyVirtualIp(ctx.cluster, facts),
  )
  if (mayBeOnBalancer) return false

  const response = await ctx.endpoint
    ?.readyz({ deadlineMs: 3000, fresh: true })
    .catch(fallBackTo(undefined))
  return response !== undefined
}

/**
 * Describes the evidence, if any, that a removed machine still serves the cluster although quorate
 * cannot log in. Never connects to its address, which may belong to somebody else by now. `hasNode`
 * says whether the cluster has a Node for this machine.
 */
export const findSignOfLife = async (
  ctx: StepContext,
  machine: MachineSpec,
  hasNode: boolean,
): Promise<string | undefined> => {
  if (hasNode && (await isRenewingLease(ctx, toMachineName(machine.name)))) {
    return 'its kubelet reports to the API'
  }

  const mayHoldVirtualIp = machine.roles.includes('balancer') && hasVirtualIp(ctx.cluster)
  return mayHoldVirtualIp && (await hasVirtualIpElsewhere(ctx))
    ? 'it has the virtual IP'
    : undefined
}
