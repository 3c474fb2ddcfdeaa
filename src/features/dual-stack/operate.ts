import { guestScript } from '../../machine/guest-script.js'
import { balancers } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import type { ChangeContext } from '../../operate/change/context.js'
import { getIpv6Address } from './model.js'

/**
 * Rejects an IPv6 virtual IP that another machine already uses, before the load balancers of a
 * running cluster take it. For a new cluster, preflight checks this.
 */
export const validateIpv6VirtualIp = async ({
  baseline,
  session,
}: ChangeContext): Promise<Problem[]> => {
  const { cluster, applied, served: hasBeenInService } = baseline
  const address = getIpv6Address(cluster.endpoint)
  if (
    !address ||
    !applied ||
    !hasBeenInService ||
    address === getIpv6Address(applied.cluster.endpoint)
  ) {
    return []
  }

  const { ctx } = await session()

  const queryHolder = async (name: string, machineAddress: string): Promise<string> => {
    if (!(await ctx.facts(name)).reachable) return ''

    const { stdout } = await ctx.fleet
      .machine(name)
      .sh(guestScript('preflight/ipv6-holder.sh', { address, own: machineAddress }), {
        timeoutMs: 15_000,
      })
    return stdout.trim()
  }

  const responses = await Promise.all(
    balancers(cluster).map((machine) => queryHolder(machine.name, getIpv6Address(machine) ?? '')),
  )

  // `has` means that a load balancer holds the address itself, as after an interrupted change. That
  // is no conflict.
  const holder = responses.includes('has') ? undefined : responses.find(Boolean)
  return holder ? [problem('virtual-ip-in-use', { address, holder })] : []
}
