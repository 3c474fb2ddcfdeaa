import { prepareToStop } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { hasVirtualIp } from '../model/cluster.js'
import type { FileSpec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { kubeletServerUrl, proxyPlace } from '../render/endpoint.js'
import { managers } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { previousPath } from './edits/previous-files.js'
import { stampPath } from './stamp.js'
import { runsForCluster, type UnitAction } from './units.js'

/**
 * List of running units that must be notified of changed files. Written before the files, removed
 * after the last notification. Without it, after a kill in between, a program would keep its old
 * configuration, and no later run would detect a difference.
 */
export const pendingPath = stampPath('pending-units')

export const pendingFile = (actions: ReadonlyMap<string, UnitAction>): FileSpec => ({
  path: pendingPath,
  content: [...actions].map(([unit, action]) => `${unit} ${action}\n`).join(''),
  mode: 0o600,
})

/** Shell text that records that all units were notified. */
export const nothingPending = `rm -f ${pendingPath} ${previousPath}`

export const parsePending = (text: string): Map<string, UnitAction> =>
  new Map(
    text
      .split('\n')
      .filter(Boolean)
      .map((line) => {
        const [unit = '', action] = line.split(' ')
        return [unit, action === 'reload' ? 'reload' : 'restart']
      }),
  )

/** The units that an earlier run has not notified. One that has ended since then cannot reload. */
export const readPending = async (
  target: Machine,
  { files, units }: MachineFacts,
): Promise<Map<string, UnitAction>> => {
  const listed =
    files[pendingPath] === undefined
      ? []
      : [...parsePending((await target.read(pendingPath)) ?? '')]

  return new Map(
    listed.map(([unit, action]) => [unit, units[unit] === 'active' ? action : 'restart']),
  )
}

/**
 * Whether this machine serves a virtual IP that its cluster will no longer use. Its proxy is
 * changed only after the clients have moved.
 */
export const leavesVirtualIp = ({ cluster }: StepContext, facts: MachineFacts): boolean =>
  !hasVirtualIp(cluster) &&
  managers.some(({ units }) => units.some((unit) => runsForCluster(unit, facts)))

/**
 * Address of the API for the kubelet of a worker without its own load balancer. Undefined on other
 * machines.
 */
const apiOfWorker = ({ cluster }: StepContext, machine: string): string | undefined => {
  const spec = cluster.machines.find((candidate) => candidate.name === machine)
  return !spec || spec.roles.includes('control-plane') || proxyPlace(cluster, spec)
    ? undefined
    : kubeletServerUrl(cluster, spec)
}

/** Restarts or reloads one unit. */
export const notifyUnit = async (
  ctx: StepContext,
  machine: string,
  unit: string,
  action: UnitAction,
): Promise<void> => {
  if (unit === 'etcd.service') await prepareToStop(ctx, machine)
  await signalUnit(ctx, machine, unit, action)
}

/** The same without preparing the other etcd members. */
export const signalUnit = async (
  ctx: StepContext,
  machine: string,
  unit: string,
  action: UnitAction,
): Promise<void> => {
  const api = unit === 'kubelet.service' ? apiOfWorker(ctx, machine) : undefined
  const script = api
    ? guestScript('steps/restart-kubelet.sh', { api, action })
    : `systemctl ${action} ${unit}`
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: api ? 120_000 : 60_000 })
}
