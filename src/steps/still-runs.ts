import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { queryApiServer } from '../drain/access.js'
import { balancers, hasVirtualIp, type MachineSpec } from '../model/cluster.js'
import { machineOfHost } from '../model/host-names.js'
import { holdsEntry } from '../observe/machine-facts.js'
import type { StepContext } from './context.js'

interface Lease extends KubernetesObject {
  spec?: { renewTime?: string; leaseDurationSeconds?: number }
}

/**
 * The kubelet renews the lease of its node in a quarter of its duration (kubelet:
 * nodeLeaseRenewIntervalFraction).
 */
export const renewsLease = async (ctx: StepContext, node: string): Promise<boolean> => {
  const path = `/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/${node}`
  const read = async (): Promise<Lease['spec']> =>
    (await queryApiServer(ctx, (client) => client.find<Lease>(path)))?.spec

  const { renewTime: before, leaseDurationSeconds = 0 } = (await read()) ?? {}
  if (before === undefined) return false

  // The kubelet may still run with an earlier timing.
  const withinMs = Math.max(ctx.timing.node.leaseDurationMs, 1000 * leaseDurationSeconds) / 2
  const patience = { everyMs: 500, withinMs, signal: ctx.signal }
  return until(
    patience,
    async () => (await read())?.renewTime !== before || undefined,
    () => false,
  )
}

/** Whether clients reach the API at a virtual IP that no machine of the cluster has. */
const hasVirtualIpElsewhere = async (ctx: StepContext): Promise<boolean> => {
  const names = [
    ...balancers(ctx.cluster).map((balancer) => balancer.name),
    ...ctx.previousBalancers,
  ]
  const facts = await Promise.all(names.map((name) => ctx.facts(name).catch(fallBackTo(undefined))))

  // A machine that does not respond may have it.
  if (facts.some((one) => one === undefined || holdsEntry(ctx.cluster, one))) return false

  return (
    (await ctx.endpoint?.readyz({ deadlineMs: 3000, fresh: true }).catch(fallBackTo(undefined))) !==
    undefined
  )
}

/**
 * What shows that a removed machine still works for the cluster although quorate cannot log in.
 * Undefined if nothing does. Never connects to its address, which may belong to somebody else by
 * now. `hasNode`: the cluster has a node that belongs to this machine.
 */
export const signOfLife = async (
  ctx: StepContext,
  machine: MachineSpec,
  hasNode: boolean,
): Promise<string | undefined> => {
  if (hasNode && (await renewsLease(ctx, machineOfHost(machine.name)))) {
    return 'its kubelet reports to the API'
  }
  const mayHold = machine.roles.includes('balancer') && hasVirtualIp(ctx.cluster)
  return mayHold && (await hasVirtualIpElsewhere(ctx)) ? 'it has the virtual IP' : undefined
}
