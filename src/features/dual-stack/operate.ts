import { guestScript } from '../../machine/guest-script.js'
import { balancers } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import type { Context } from '../../operate/change/context.js'
import { ipv6Of } from './model.js'

/**
 * Refuses a second virtual IP that another machine has, before the load balancers of a running
 * cluster take it. Preflight does so for a new one.
 */
export const validateSecondVirtualIp = async ({
  baseline,
  session,
}: Context): Promise<Problem[]> => {
  const { cluster, applied, served } = baseline
  const address = ipv6Of(cluster.endpoint)
  if (!address || !applied || !served || address === ipv6Of(applied.cluster.endpoint)) return []

  const { ctx } = await session()

  const query = async (name: string, own: string): Promise<string> => {
    if (!(await ctx.facts(name)).reachable) return ''

    return (
      await ctx.fleet
        .machine(name)
        .sh(guestScript('preflight/ipv6-holder.sh', { address, own }), { timeoutMs: 15_000 })
    ).stdout.trim()
  }

  const responses = await Promise.all(
    balancers(cluster).map((machine) => query(machine.name, ipv6Of(machine) ?? '')),
  )

  // After an interrupted change, a load balancer may have it already.
  const holder = responses.includes('has') ? undefined : responses.find(Boolean)
  return holder ? [problem('virtual-ip-in-use', { address, holder })] : []
}
