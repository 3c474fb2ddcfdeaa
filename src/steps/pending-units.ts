// Tracks the systemd units that still have to be restarted or reloaded ("notified") after their
// files have changed.

import { prepareToStopMember } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { hasVirtualIp } from '../model/cluster.js'
import type { FileSpec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { getProxyBinding, kubeletServerUrl } from '../render/endpoint.js'
import { managers } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { rollbackFilePath } from './edits/previous-files.js'
import { stampPath } from './stamp.js'
import { runsForCluster, type UnitAction } from './units.js'

/**
 * Lists the running units that must be notified of changed files. It is written before the files,
 * and removed after the last notification. Otherwise, if quorate were killed in between, a service
 * would keep its old configuration, and no later run would detect a difference.
 */
export const pendingUnitsPath = stampPath('pending-units')

export const buildPendingUnitsFile = (actions: ReadonlyMap<string, UnitAction>): FileSpec => ({
  path: pendingUnitsPath,
  content: [...actions].map(([unit, action]) => `${unit} ${action}\n`).join(''),
  mode: 0o600,
})

/** A shell command that records that all units were notified. */
export const clearPendingUnitsScript = `rm -f ${pendingUnitsPath} ${rollbackFilePath}`

export const parsePendingUnits = (text: string): Map<string, UnitAction> => {
  const actions = new Map<string, UnitAction>()
  for (const line of text.split('\n').filter(Boolean)) {
    const [unit = '', action] = line.split(' ')
    actions.set(unit, action === 'reload' ? 'reload' : 'restart')
  }

  return actions
}

/** The units that an earlier run has not notified. */
export const readPendingUnits = async (
  target: Machine,
  { files, units }: MachineFacts,
): Promise<Map<string, UnitAction>> => {
  if (files[pendingUnitsPath] === undefined) return new Map()

  const actions = parsePendingUnits((await target.read(pendingUnitsPath)) ?? '')
  for (const unit of actions.keys()) {
    // A unit that has stopped in the meantime cannot reload.
    if (units[unit] !== 'active') actions.set(unit, 'restart')
  }

  return actions
}

/**
 * Whether this machine serves a virtual IP that its cluster will no longer use. Its proxy is
 * changed only after the clients have moved.
 */
export const leavesVirtualIp = ({ cluster }: StepContext, facts: MachineFacts): boolean =>
  !hasVirtualIp(cluster) &&
  managers.some(({ units }) => units.some((unit) => runsForCluster(unit, facts)))

/**
 * The API URL that the kubelet uses on a worker without its own load balancer. Undefined on other
 * machines.
 */
const findWorkerApiUrl = ({ cluster }: StepContext, machine: string): string | undefined => {
  const spec = cluster.machines.find((candidate) => candidate.name === machine)
  if (!spec || spec.roles.includes('control-plane') || getProxyBinding(cluster, spec)) {
    return undefined
  }

  return kubeletServerUrl(cluster, spec)
}

/** Restarts or reloads one unit. */
export const notifyUnit = async (
  ctx: StepContext,
  machine: string,
  unit: string,
  action: UnitAction,
): Promise<void> => {
  if (unit === 'etcd.service') await prepareToStopMember(ctx, machine)
  await signalUnit(ctx, machine, unit, action)
}

/** Like `notifyUnit`, but without the quorum check and the leadership transfer for etcd. */
export const signalUnit = async (
  ctx: StepContext,
  machine: string,
  unit: string,
  action: UnitAction,
): Promise<void> => {
  const api = unit === 'kubelet.service' ? findWorkerApiUrl(ctx, machine) : undefined
  const script = api
    ? guestScript('steps/restart-kubelet.sh', { api, action })
    : `systemctl ${action} ${unit}`

  await ctx.fleet.machine(machine).sh(script, { timeoutMs: api ? 120_000 : 60_000 })
}
