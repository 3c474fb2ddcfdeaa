import { controlPlanes, getTopology, hasEtcdPod } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import { apiGateUnit, needsApiGate } from '../render/api-health-gate.js'
import { etcdChecksUnit, needsEtcdChecks } from '../render/etcd-checks.js'
import { etcdGateUnit, needsEtcdGate } from '../render/etcd-health-gate.js'
import type { StepContext } from './context.js'

/** They run all the time. The gate of etcd ends itself when etcd serves. */
const lastingGates = [
  { unit: apiGateUnit, name: 'the API health gate', isNeeded: needsApiGate },
  { unit: etcdChecksUnit, name: 'the check of the etcd members', isNeeded: needsEtcdChecks },
]

/**
 * Units of a control plane that reject connections to etcd and the API server while these cannot
 * serve.
 */
export const healthGatesOf = ({ cluster }: StepContext, machine: string): string[] => {
  const self = controlPlanes(cluster).find(({ name }) => name === machine)
  if (!self) return []

  return [
    ...(hasEtcdPod(self) && needsEtcdGate(cluster) ? [etcdGateUnit] : []),
    ...lastingGates.flatMap(({ unit, isNeeded }) => (isNeeded(cluster, self) ? [unit] : [])),
  ]
}

/**
 * Whether the API server of a machine accepts requests while its only etcd member is down. The
 * kubelet creates the mirror pod of a static pod before it starts the containers, so it would wait
 * for that API server instead of starting etcd.
 */
export const hangsWithoutEtcd = (ctx: StepContext, machine: string): boolean =>
  getTopology(ctx.cluster) === 'stacked' && !healthGatesOf(ctx, machine).includes(apiGateUnit)

/** The name of a gate that should run, and does not. */
export const idleGateOf = (
  ctx: StepContext,
  { machine, units }: MachineFacts,
): string | undefined =>
  lastingGates.find(
    ({ unit }) => healthGatesOf(ctx, machine).includes(unit) && units[unit] !== 'active',
  )?.name

/** An API server must not depend on etcd members that it no longer uses. */
export const removePreviousGates = async (
  ctx: StepContext,
  { machine, units }: MachineFacts,
): Promise<void> => {
  for (const { unit } of lastingGates) {
    if (units[unit] !== 'active' || healthGatesOf(ctx, machine).includes(unit)) continue
    const script = `systemctl disable --now --quiet ${unit} && rm -f /etc/systemd/system/${unit} && systemctl daemon-reload`
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
  }
}
