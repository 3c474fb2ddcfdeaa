// Health gates are systemd units on a control plane that reject connections to etcd and the API
// server while these cannot serve. They are unrelated to the gates between the steps of a plan.

import { controlPlanes, getTopology, hasEtcdPod } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import { apiGateUnit, needsApiGate } from '../render/api-health-gate.js'
import { etcdChecksUnit, needsEtcdChecks } from '../render/etcd-checks.js'
import { etcdGateUnit, needsEtcdGate } from '../render/etcd-health-gate.js'
import type { StepContext } from './context.js'

/** The gates that run all the time. The etcd gate is not one of them: it exits once etcd serves. */
const permanentGates = [
  { unit: apiGateUnit, name: 'the API health gate', isNeeded: needsApiGate },
  { unit: etcdChecksUnit, name: 'the check of the etcd members', isNeeded: needsEtcdChecks },
]

export const listHealthGateUnits = ({ cluster }: StepContext, machine: string): string[] => {
  const spec = controlPlanes(cluster).find(({ name }) => name === machine)
  if (!spec) return []

  const units = permanentGates
    .filter(({ isNeeded }) => isNeeded(cluster, spec))
    .map(({ unit }) => unit)
  const hasEtcdGate = hasEtcdPod(spec) && needsEtcdGate(cluster)

  return hasEtcdGate ? [etcdGateUnit, ...units] : units
}

/**
 * Whether the API server of a machine accepts requests while its only etcd member is down. The
 * kubelet creates the mirror pod of a static pod before it starts the containers, so it would wait
 * for that API server instead of starting etcd.
 */
export const hangsWithoutEtcd = (ctx: StepContext, machine: string): boolean =>
  getTopology(ctx.cluster) === 'stacked' && !listHealthGateUnits(ctx, machine).includes(apiGateUnit)

/** Returns the name of a gate that should be running but is not. */
export const findInactiveGate = (
  ctx: StepContext,
  { machine, units }: MachineFacts,
): string | undefined =>
  permanentGates.find(
    ({ unit }) => listHealthGateUnits(ctx, machine).includes(unit) && units[unit] !== 'active',
  )?.name

/**
 * Removes the gates that are no longer needed, so that an API server does not depend on etcd
 * members that it no longer uses.
 */
export const removeUnusedGates = async (
  ctx: StepContext,
  { machine, units }: MachineFacts,
): Promise<void> => {
  for (const { unit } of permanentGates) {
    if (units[unit] !== 'active' || listHealthGateUnits(ctx, machine).includes(unit)) continue

    const script = `systemctl disable --now --quiet ${unit} && rm -f /etc/systemd/system/${unit} && systemctl daemon-reload`
    await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
  }
}
