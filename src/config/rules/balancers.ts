// Cluster file rules for the load balancer machines. The limits come from the virtual IP manager:
// keepalived or Pacemaker.

import { balancers, controlPlanes, hasVirtualIp } from '../../model/cluster.js'
import { getVipManager, neededBalancers } from '../../virtual-ip/managers.js'
import { errorAt, type Finding, warningAt } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

export const balancerCountInRange: Rule = ({ cluster, wire }): Finding[] => {
  const manager = getVipManager(cluster)
  if (!manager || wire.spec.controlPlane?.hosted) return []

  const { minBalancers: fewest, maxBalancers } = manager.rules
  const machines = balancers(cluster)
  const [firstBalancer] = machines

  if (fewest > 1 && machines.length < fewest) {
    return [
      errorAt('too-few-balancers', ['spec', 'balancer'], {
        kind: cluster.balancer,
        count: machines.length,
        fewest,
        missing: fewest - machines.length,
      }),
    ]
  }

  if (!firstBalancer) {
    return [
      {
        ...errorAt('no-balancer', ['spec', wire.spec.balancer ? 'balancer' : 'machines'], {
          kind: cluster.balancer,
        }),
        atKey: true,
      },
    ]
  }

  const path = machinePath(cluster.machines.indexOf(firstBalancer), 'roles')
  // If it is the only control plane too, redundancy() reports it.
  if (
    machines.length === 1 &&
    firstBalancer.roles.includes('control-plane') &&
    controlPlanes(cluster).length === 1
  ) {
    return []
  }

  if (machines.length === 1) {
    return [warningAt('single-balancer', path, { machine: firstBalancer.name })]
  }
  if (machines.length <= maxBalancers) return []

  const firstExcess = machines[maxBalancers] ?? firstBalancer
  return [
    errorAt('too-many-balancers', machinePath(cluster.machines.indexOf(firstExcess), 'roles'), {
      count: machines.length,
      most: maxBalancers,
    }),
  ]
}

/**
 * Warns of an even number of balancers where a majority is needed: it survives no more failures
 * than one fewer. Not an error, because replacing a balancer passes through an even count.
 */
export const warnOfEvenBalancers: Rule = ({ cluster }) => {
  const machines = balancers(cluster)
  const count = machines.length
  const last = machines.at(-1)
  const rules = getVipManager(cluster)?.rules
  if (!rules || !last || count <= rules.minBalancers || count > rules.maxBalancers) return []

  const needed = neededBalancers(cluster, count)
  if (needed === neededBalancers(cluster, count - 1)) return []

  const data = { count, needed, survives: count - needed, odd: count - 1 }
  return [warningAt('even-balancers', machinePath(cluster.machines.indexOf(last), 'roles'), data)]
}

export const balancerAddresses: Rule = ({ cluster }) =>
  (getVipManager(cluster)?.rules.unusableAddresses(balancers(cluster)) ?? []).map(
    ({ machine, problem }) => ({
      problem,
      path: machinePath(cluster.machines.indexOf(machine), 'address'),
    }),
  )

export const balancerRoleIsUsed: Rule = ({ cluster, wire }) => {
  if (hasVirtualIp(cluster) || wire.spec.controlPlane?.hosted) return []

  return cluster.machines.flatMap(({ name, roles }, i) => {
    const roleIndex = roles.indexOf('balancer')
    if (roleIndex < 0) return []

    const path = machinePath(i, 'roles', roleIndex)
    return [warningAt('unused-balancer-role', path, { name, kind: cluster.balancer })]
  })
}
