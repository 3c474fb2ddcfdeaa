import { fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import { balancers, controlPlanes, entryAddresses, hasVirtualIp } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { carries } from '../../../observe/machine-facts.js'
import { guestFile } from '../../../package.js'
import type { Context } from '../../change/context.js'

/**
 * Refuses a new address of a running cluster that another machine has. The load balancers would
 * take it from that machine.
 */
export const validateAddresses = async ({ baseline, session }: Context): Promise<Problem[]> => {
  const { cluster } = baseline
  const applied = baseline.applied?.cluster

  // Preflight tests the address of a cluster that does not serve yet.
  if (!applied || !baseline.served || !hasVirtualIp(cluster)) return []

  // Before the first virtual IP, a control plane asks. It cannot know whether a load balancer of an
  // interrupted change has the address.
  const [askers, known] = hasVirtualIp(applied)
    ? [balancers(applied), [applied]]
    : [controlPlanes(applied), baseline.files]
  const added = entryAddresses(cluster).filter(
    (address) => !known.flatMap(entryAddresses).includes(address),
  )
  if (added.length === 0) return []

  const { ctx } = await session()
  const seen = await Promise.all(
    askers.map(({ name }) => ctx.facts(name).catch(fallBackTo(undefined))),
  )
  const reached = seen.flatMap((one) => (one?.reachable ? [one] : []))
  const [first] = reached
  if (!first) return []

  for (const address of added) {
    // After an interrupted change, a load balancer may have it already.
    if (reached.some(({ addresses }) => carries(addresses, address))) continue

    const script = guestScript('preflight/address-holder.sh', {
      address,
      network: guestFile('preflight/network.pl'),
    })
    const holder = (
      await ctx.fleet.machine(first.machine).sh(script, { timeoutMs: 15_000 })
    ).stdout.trim()
    if (holder) return [problem('virtual-ip-in-use', { address, holder })]
  }

  return []
}
