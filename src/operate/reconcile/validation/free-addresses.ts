import { fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import {
  balancers,
  controlPlanes,
  hasVirtualIp,
  listApiEndpointAddresses,
} from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { hasInterfaceAddress } from '../../../observe/machine-facts.js'
import { guestFile } from '../../../package.js'
import type { ChangeContext } from '../../change/context.js'

/**
 * Refuses to give a running cluster a virtual IP that another machine already uses. The load
 * balancers would take the address from that machine.
 */
export const validateAddresses = async ({
  baseline,
  session,
}: ChangeContext): Promise<Problem[]> => {
  const { cluster } = baseline
  const applied = baseline.applied?.cluster

  // Skip a cluster that is not in service yet, because preflight tests its address.
  if (!applied || !baseline.served || !hasVirtualIp(cluster)) return []

  // If the cluster had no virtual IP, a control plane sends the probe. It cannot tell whether a
  // load balancer from an interrupted change has the address, so that change's addresses are
  // skipped.
  const hadVirtualIp = hasVirtualIp(applied)
  const candidates = hadVirtualIp ? balancers(applied) : controlPlanes(applied)
  const previousClusters = hadVirtualIp ? [applied] : baseline.files

  const knownAddresses = previousClusters.flatMap(listApiEndpointAddresses)
  const newAddresses = listApiEndpointAddresses(cluster).filter(
    (address) => !knownAddresses.includes(address),
  )
  if (newAddresses.length === 0) return []

  const { ctx } = await session()
  const machineFacts = await Promise.all(
    candidates.map(({ name }) => ctx.facts(name).catch(fallBackTo(undefined))),
  )
  const reachableMachines = machineFacts
    .filter((facts) => facts !== undefined)
    .filter((facts) => facts.reachable)
  const [prober] = reachableMachines
  if (!prober) return []

  for (const address of newAddresses) {
    // After an interrupted change, a load balancer may have it already.
    if (reachableMachines.some(({ addresses }) => hasInterfaceAddress(addresses, address))) continue

    const script = guestScript('preflight/address-holder.sh', {
      address,
      network: guestFile('preflight/network.pl'),
    })
    const { stdout } = await ctx.fleet.machine(prober.machine).sh(script, { timeoutMs: 15_000 })
    const holder = stdout.trim()
    if (holder) return [problem('virtual-ip-in-use', { address, holder })]
  }

  return []
}
