import { pick } from '../machine/ssh-fleet.js'
import { balancers, type MachineSpec } from '../model/cluster.js'
import type { FileSpec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Interrupted } from '../model/plan.js'
import { problemError } from '../model/problem.js'
import { holdsEntry } from '../observe/machine-facts.js'
import { apiSocket, apiSocketHolder } from '../render/api-socket.js'
import { keepalivedConfigPath, withPeers } from '../virtual-ip/keepalived/config.js'
import type { StepContext } from './context.js'
import { readVersions, recordOf, recordPath, withRecords } from './edits/last-written.js'
import { notifyPending } from './notify-units.js'
import { notifyUnit } from './pending.js'
import type { StepWork } from './step.js'
import { activeUnits, entryConfigs, entryUnitsOf, leftoverUnits, runsForCluster } from './units.js'

/** Only one of the two proxies can use the port. */
const proxies = ['haproxy.service', 'nginx.service']
const rivalsOf = ({ cluster }: StepContext, spec: MachineSpec, facts: MachineFacts): string[] =>
  leftoverUnits(cluster, spec, facts).filter((unit) => proxies.includes(unit))

/** Also closes the listening socket of haproxy, because the next load balancer needs its port. The configuration is no longer quorate's. */
const stopScript = (unit: string): string =>
  `systemctl disable --now --quiet ${unit} || exit 1\nrm -f ${recordPath(entryConfigs[unit] ?? '')}\n${unit === 'haproxy.service' ? `systemctl stop ${apiSocket} ${apiSocketHolder} 2>/dev/null\n` : ''}`

const keepalived = 'keepalived.service'

/** Those of the machines on which keepalived runs for this cluster. Without the others, which do not run it or do not respond. */
const withKeepalived = async (ctx: StepContext, names: readonly string[]): Promise<string[]> => {
  const facts = await Promise.all(names.map((name) => ctx.facts(name).catch(() => undefined)))
  return names.filter((_, i) => facts[i]?.reachable === true && runsForCluster(keepalived, facts[i]))
}
const namesOf = ({ cluster }: StepContext): string[] => balancers(cluster).map(({ name }) => name)

/** The other load balancers, which can take the virtual IP of this one. */
export const othersWithKeepalived = (ctx: StepContext, machine: string): Promise<string[]> =>
  withKeepalived(
    ctx,
    namesOf(ctx).filter((name) => name !== machine),
  )

/**
 * Tells the running load balancers the addresses of new ones before those start. A load balancer that receives no messages from the others
 * also takes the virtual IP.
 */
export const introduceBalancers: StepWork = {
  observe: async (ctx) => {
    if (!(await ctx.inService())) return { state: 'done' }
    const running = await withKeepalived(ctx, namesOf(ctx))
    const others = namesOf(ctx).filter((name) => !running.includes(name))
    if (running.length === 0 || others.length === 0) return { state: 'done' }
    return { state: 'todo', reason: `${others.join(' and ')} not running; ${running.join(' and ')} must know the address before the start` }
  },
  run: async (ctx) => {
    await Promise.all(
      (await withKeepalived(ctx, namesOf(ctx))).map(async (name) => {
        const target = ctx.fleet.machine(name)
        const { live = '', written } = await readVersions(target, keepalivedConfigPath)
        const fileOf = (config: string): FileSpec => ({
          path: keepalivedConfigPath,
          content: withPeers(config, ctx.cluster, pick(ctx.cluster.machines, name)),
        })
        // An edit stays, and stays the only difference from the record.
        const record = written === undefined ? [] : [recordOf(fileOf(written))]
        await target.write(live === written ? withRecords([fileOf(live)]) : [fileOf(live), ...record])
        // Also if the file is unchanged, because an earlier run may have ended before the reload.
        await notifyUnit(ctx, name, keepalived, 'reload')
        ctx.forget(name)
      }),
    )
  },
}

/**
 * Stops keepalived on machines that lose the role, before the others forget them. Otherwise, they would no longer receive messages from the
 * others and also take the virtual IP.
 */
export const releaseVirtualIp: StepWork = {
  observe: async (ctx) => {
    const former = await withKeepalived(ctx, ctx.formerBalancers)
    // Without another load balancer, clients still need these. They stop at the end of the change.
    if (former.length === 0 || (await withKeepalived(ctx, namesOf(ctx))).length === 0) return { state: 'done' }
    return { state: 'todo', reason: `${former.join(' and ')} no longer a load balancer`, interrupts: ['entry'] }
  },
  run: async (ctx) => {
    const former = await withKeepalived(ctx, ctx.formerBalancers)
    // The one with the virtual IP last, so that the address moves only once.
    const facts = await Promise.all(former.map(async (name) => ({ name, holds: holdsEntry(ctx.cluster, await ctx.facts(name)) })))
    for (const { name } of facts.sort((a, b) => Number(a.holds) - Number(b.holds))) {
      await ctx.fleet.machine(name).sh(stopScript(keepalived), { timeoutMs: 60_000 })
      ctx.forget(name)
    }
  },
}

/** Starts the load balancer of a machine. If another kind of proxy uses the port, it is stopped here, one machine at a time. */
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
    const units = entryUnitsOf(ctx.cluster, spec)
    const rivals = rivalsOf(ctx, spec, facts)
    const stop = rivals.map(stopScript).join('')
    const script = `${stop}systemctl enable --no-reload --quiet ${units.join(' ')} 2>/dev/null\nsystemctl start ${units.join(' ')}`
    const result = await ctx.fleet.machine(machine).sh(script, { timeoutMs: 60_000, allowFailure: true })
    if (result.exit !== 0 || rivals.length > 0) ctx.forget(machine)
    else ctx.learn(machine, { units: activeUnits(units) })
    if (result.exit !== 0)
      throw problemError('balancer-start-failed', { units: units.join(' '), stderr: result.stderr.trim().slice(-400) }, { machine })
  },
}

/** Stops the remains of another kind of balancer, after clients have moved to the new endpoint. */
export const retireBalancer: StepWork = {
  observe: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const left = leftoverUnits(ctx.cluster, pick(ctx.cluster.machines, machine), facts)
    return left.length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `${left.join(' and ')} of an earlier balancer still running`, interrupts: ['entry'] }
  },
  run: async (ctx, machine) => {
    const facts = await ctx.facts(machine)
    const left = leftoverUnits(ctx.cluster, pick(ctx.cluster.machines, machine), facts)
    await notifyPending(ctx, machine)
    if (left.length > 0) await ctx.fleet.machine(machine).sh(left.map(stopScript).join(''), { timeoutMs: 60_000 })
    ctx.forget(machine)
  },
}
