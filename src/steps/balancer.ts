import { pick } from '../machine/ssh-fleet.js'
import { hasVirtualIp, type MachineSpec } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { apiSocket, apiSocketHolder } from '../render/api-socket.js'
import { balancerWatchUnits, balancerWatchUnitsOn } from '../render/balancer-watches.js'
import { interimProxyUnit } from '../render/haproxy.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager, managers } from '../virtual-ip/managers.js'
import { balancerNames, responding, siteOf } from './balancer-site.js'
import type { StepContext } from './context.js'
import { recordPath } from './edits/last-written.js'
import { stopInterimProxy } from './interim-proxy.js'
import { notifyPending } from './notify-units.js'
import type { StepWork } from './step.js'
import { activeUnits, entryConfigs, entryUnitsOf, leftoverUnits, runsForCluster } from './units.js'
import { previousManagers } from './virtual-ip.js'

/** Only one of the two proxies can use the port. */
const proxies = ['haproxy.service', 'nginx.service']

const rivalsOf = ({ cluster }: StepContext, spec: MachineSpec, facts: MachineFacts): string[] =>
  leftoverUnits(cluster, spec, facts).filter((unit) => proxies.includes(unit))

/**
 * Also closes the listening socket of haproxy, because the next load balancer needs its port. The
 * configuration is no longer quorate's.
 */
const stopScript = (unit: string): string =>
  balancerWatchUnits.includes(unit)
    ? `systemctl stop ${unit}\n`
    : `systemctl disable --now --quiet ${unit} || exit 1\nrm -f ${recordPath(entryConfigs[unit] ?? '')}\n${unit === 'haproxy.service' ? `systemctl stop ${apiSocket} ${apiSocketHolder} 2>/dev/null\n` : ''}`

/** The other load balancers, which can take the virtual IP of this one. */
export const othersWithManager = async (ctx: StepContext, machine: string): Promise<string[]> => {
  const units = getVipManager(ctx.cluster)?.units ?? []
  const others = await responding(
    ctx,
    balancerNames(ctx).filter((name) => name !== machine),
  )

  return others.flatMap(({ name, facts }) =>
    units.every((unit) => runsForCluster(unit, facts)) ? [name] : [],
  )
}

/**
 * Starts the load balancer of a machine. If another kind of proxy uses the port, it is stopped
 * here, one machine at a time. A manager of the virtual IP that needs the other balancers for its
 * start waits for `settleVirtualIp`.
 */
export const startBalancer: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const spec = pick(ctx.cluster.machines, machine)
    const idle = entryUnitsOf(ctx.cluster, spec).filter((unit) => facts.units[unit] !== 'active')
    if (idle.length === 0) return { state: 'done' }

    const interrupts: Interrupted[] = rivalsOf(ctx, spec, facts).length > 0 ? ['entry'] : []
    return { state: 'todo', reason: `${idle.join(' and ')} not running`, interrupts }
  },
  run: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const spec = pick(ctx.cluster.machines, machine)
    const manager = getVipManager(ctx.cluster)
    const inService = manager !== undefined && (await ctx.inService())
    const isSwitch = inService && (await previousManagers(ctx)).length > 0
    const later = isSwitch || manager?.changes.start ? (manager?.units ?? []) : []
    const units = entryUnitsOf(ctx.cluster, spec).filter((unit) => !later.includes(unit))
    const rivals = rivalsOf(ctx, spec, facts)
    const stop = rivals.map(stopScript).join('')

    const script = `${stop}systemctl enable --no-reload --quiet ${units.join(' ')} 2>/dev/null\nsystemctl start ${units.join(' ')}`
    const result = await ctx.fleet
      .machine(machine)
      .sh(script, { timeoutMs: 60_000, allowFailure: true })
    if (result.exit !== 0 || rivals.length > 0) ctx.forget(machine)
    else ctx.learn(machine, { units: activeUnits(units) })

    if (result.exit !== 0) {
      throw problemError(
        'balancer-start-failed',
        { units: units.join(' '), stderr: result.stderr.trim().slice(-400) },
        { machine },
      )
    }

    if (!inService || isSwitch || !manager.changes.start) return

    for (const one of await responding(ctx, [machine])) {
      await manager.changes.start(siteOf(ctx, manager), one).finally(() => ctx.forget(machine))
    }
  },
}

/**
 * What runs on a machine although it is no longer part of its load balancer. Between two managers,
 * `settleVirtualIp` changes.
 */
const remainsOf = (
  ctx: StepContext,
  facts: MachineFacts,
): { stopped: string[]; retired: VirtualIpManager[] } => {
  const spec = pick(ctx.cluster.machines, facts.machine)
  const hasManager = hasVirtualIp(ctx.cluster) && spec.roles.includes('balancer')
  const watch = balancerWatchUnits.filter(
    (unit) =>
      facts.units[unit] === 'active' && !balancerWatchUnitsOn(ctx.cluster, spec).includes(unit),
  )

  return {
    stopped: [...rivalsOf(ctx, spec, facts), ...watch],
    retired: hasManager ? [] : managers.filter(({ changes }) => changes.isOn(facts)),
  }
}

/** Stops the remains of another kind of balancer, after clients have moved to the new endpoint. */
export const retireBalancer: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const { stopped, retired } = remainsOf(ctx, facts)
    const interim = facts.units[interimProxyUnit] === 'active' ? [interimProxyUnit] : []
    const left = [...stopped, ...retired.flatMap(({ units }) => units), ...interim]

    return left.length === 0
      ? { state: 'done' }
      : {
          state: 'todo',
          reason: `${left.join(' and ')} of an earlier balancer still running`,
          interrupts: ['entry'],
        }
  },
  run: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const { stopped, retired } = remainsOf(ctx, facts)
    await stopInterimProxy(ctx, facts)
    await notifyPending(ctx, machine)
    for (const manager of retired) {
      await manager.changes.retire(siteOf(ctx, manager), await responding(ctx, [machine]), [])
    }
    if (stopped.length > 0) {
      await ctx.fleet.machine(machine).sh(stopped.map(stopScript).join(''), { timeoutMs: 60_000 })
    }
    ctx.forget(machine)
  },
}
