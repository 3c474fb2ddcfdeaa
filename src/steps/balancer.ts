// The steps that start and retire a machine's load balancer: a proxy (haproxy or nginx) and, with a
// virtual IP, its manager (keepalived or Pacemaker). In `interrupts`, `entry` is the API endpoint.

import { getMachineByName } from '../machine/ssh-fleet.js'
import { hasVirtualIp, type MachineSpec } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import type { InterruptedService } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { apiSocket, apiSocketHolder } from '../render/api-socket.js'
import { balancerWatchUnits, listBalancerWatchUnits } from '../render/balancer-watches.js'
import { interimProxyUnit } from '../render/haproxy.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { unlessComponentsFail } from './diagnosis/watch.js'
import { recordPath } from './edits/last-written.js'
import { stopInterimProxy } from './interim-proxy.js'
import { notifyPendingUnits } from './notify-units.js'
import type { StepWork } from './step.js'
import {
  balancerConfigByUnit,
  listBalancerUnits,
  listLeftoverUnits,
  runsForCluster,
  toActiveUnitStates,
} from './units.js'
import { createVipContext, listBalancerNames, listReachableBalancers } from './vip-context.js'
import { findPreviousVipManagers } from './virtual-ip.js'

/** These proxies listen on the same port, so only one of them can run. */
const proxyUnits = ['haproxy.service', 'nginx.service']

const findConflictingProxies = (
  { cluster }: StepContext,
  spec: MachineSpec,
  facts: MachineFacts,
): string[] => listLeftoverUnits(cluster, spec, facts).filter((unit) => proxyUnits.includes(unit))

/**
 * Renders the commands that stop a unit. For a proxy, they also delete the record of its
 * configuration file, which quorate no longer manages. The listening socket of haproxy is closed
 * too, because the next load balancer needs its port.
 */
const renderStopScript = (unit: string): string => {
  if (balancerWatchUnits.includes(unit)) return `systemctl stop ${unit}\n`

  const commands = [
    `systemctl disable --now --quiet ${unit} || exit 1`,
    `rm -f ${recordPath(balancerConfigByUnit[unit] ?? '')}`,
  ]
  if (unit === 'haproxy.service') {
    commands.push(`systemctl stop ${apiSocket} ${apiSocketHolder} 2>/dev/null`)
  }

  return `${commands.join('\n')}\n`
}

/**
 * Lists the other load balancers that run the virtual IP manager, and so can take the address over
 * from this machine.
 */
export const listVipPeers = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const units = getVipManager(ctx.cluster)?.units ?? []
  const peerNames = listBalancerNames(ctx).filter((name) => name !== machine)
  const peers = await listReachableBalancers(ctx, peerNames)

  return peers
    .filter(({ facts }) => units.every((unit) => runsForCluster(unit, facts)))
    .map(({ name }) => name)
}

/** Stops the conflicting proxies, then enables and starts `units`. Throws balancer-start-failed. */
const startUnits = async (
  ctx: StepContext,
  machine: string,
  units: readonly string[],
  conflictingProxies: readonly string[],
): Promise<void> => {
  const unitList = units.join(' ')
  const script = [
    ...conflictingProxies.map(renderStopScript),
    `systemctl enable --no-reload --quiet ${unitList} 2>/dev/null\n`,
    `systemctl start ${unitList}`,
  ].join('')

  // Ctrl-C must not end the script between stopping one proxy and starting the other.
  const { signal: _, ...uninterruptibleCtx } = ctx
  const target = ctx.fleet.machine(machine)
  const { exit, stderr } = await unlessComponentsFail(
    uninterruptibleCtx,
    [{ machines: [machine], checkId: 'balancer/running', isStarting: true }],
    (signal) => target.sh(script, { timeoutMs: 60_000, allowFailure: true, signal }),
  )
  if (exit !== 0) {
    ctx.invalidateCache(machine)
    throw problemError(
      'balancer-start-failed',
      { units: unitList, stderr: stderr.trim().slice(-400) },
      { machine },
    )
  }

  if (conflictingProxies.length > 0) ctx.invalidateCache(machine)
  else ctx.updateCachedFacts(machine, { units: toActiveUnitStates(units) })
}

/**
 * Starts the load balancer on a machine. If another kind of proxy uses the port, this step stops
 * it, one machine at a time. A virtual IP manager that cannot start without the other load
 * balancers is left to `settleVirtualIp`.
 */
export const startBalancer: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const spec = getMachineByName(ctx.cluster.machines, machine)
    const inactiveUnits = listBalancerUnits(ctx.cluster, spec).filter(
      (unit) => facts.units[unit] !== 'active',
    )
    if (inactiveUnits.length === 0) return { state: 'done' }

    const interrupts: InterruptedService[] =
      findConflictingProxies(ctx, spec, facts).length > 0 ? ['entry'] : []
    return { state: 'todo', reason: `${inactiveUnits.join(' and ')} not running`, interrupts }
  },
  run: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const spec = getMachineByName(ctx.cluster.machines, machine)
    const manager = getVipManager(ctx.cluster)
    const inService = manager !== undefined && (await ctx.inService())
    const isSwitchingManager = inService && (await findPreviousVipManagers(ctx)).length > 0

    // A manager with its own `start` procedure is started further down, after the proxy.
    const managerUnits = manager?.units ?? []
    const deferredUnits = isSwitchingManager || manager?.changes.start ? managerUnits : []
    const units = listBalancerUnits(ctx.cluster, spec).filter(
      (unit) => !deferredUnits.includes(unit),
    )
    await startUnits(ctx, machine, units, findConflictingProxies(ctx, spec, facts))

    if (!inService || isSwitchingManager || !manager.changes.start) return

    for (const balancer of await listReachableBalancers(ctx, [machine])) {
      await manager.changes
        .start(createVipContext(ctx, manager), balancer)
        .finally(() => ctx.invalidateCache(machine))
    }
  },
}

/**
 * Finds what still runs on a machine but is no longer part of its load balancer. A switch from one
 * virtual IP manager to another is left to `settleVirtualIp`.
 */
const findLeftovers = (
  ctx: StepContext,
  facts: MachineFacts,
): { unitsToStop: string[]; managersToRetire: VirtualIpManager[] } => {
  const spec = getMachineByName(ctx.cluster.machines, facts.machine)
  const hasManager = hasVirtualIp(ctx.cluster) && spec.roles.includes('balancer')
  const unusedWatchUnits = balancerWatchUnits.filter(
    (unit) =>
      facts.units[unit] === 'active' && !listBalancerWatchUnits(ctx.cluster, spec).includes(unit),
  )

  return {
    unitsToStop: [...findConflictingProxies(ctx, spec, facts), ...unusedWatchUnits],
    managersToRetire: hasManager ? [] : managers.filter(({ changes }) => changes.isOn(facts)),
  }
}

/** Stops what is left of a previous load balancer, after clients have moved to the new endpoint. */
export const retireBalancer: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const { unitsToStop, managersToRetire } = findLeftovers(ctx, facts)

    const runningUnits = [...unitsToStop, ...managersToRetire.flatMap(({ units }) => units)]
    if (facts.units[interimProxyUnit] === 'active') runningUnits.push(interimProxyUnit)
    if (runningUnits.length === 0) return { state: 'done' }

    return {
      state: 'todo',
      reason: `${runningUnits.join(' and ')} of an earlier balancer still running`,
      interrupts: ['entry'],
    }
  },
  run: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const { unitsToStop, managersToRetire } = findLeftovers(ctx, facts)

    await stopInterimProxy(ctx, facts)
    await notifyPendingUnits(ctx, machine)

    for (const manager of managersToRetire) {
      await manager.changes.retire(
        createVipContext(ctx, manager),
        await listReachableBalancers(ctx, [machine]),
        [],
      )
    }

    if (unitsToStop.length > 0) {
      const script = unitsToStop.map(renderStopScript).join('')
      await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000 })
    }

    ctx.invalidateCache(machine)
  },
}
