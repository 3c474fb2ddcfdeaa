import { balancers, controlPlanes, hasVirtualIp } from '../../model/cluster.js'
import { getVipManager, neededBalancers } from '../../virtual-ip/managers.js'
import { doubtful, type Finding, wrong } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

export const someBalancer: Rule = ({ cluster, wire }): Finding[] => {
  const manager = getVipManager(cluster)
  if (!manager || wire.spec.controlPlane?.hosted) return []

  const { fewestBalancers: fewest, mostBalancers } = manager.rules
  const all = balancers(cluster)
  const [only] = all

  if (fewest > 1 && all.length < fewest) {
    return [
      wrong('too-few-balancers', ['spec', 'balancer'], {
        kind: cluster.balancer,
        count: all.length,
        fewest,
        missing: fewest - all.length,
      }),
    ]
  }

  if (!only) {
    return [
      {
        ...wrong('no-balancer', ['spec', wire.spec.balancer ? 'balancer' : 'machines'], {
          kind: cluster.balancer,
        }),
        atKey: true,
      },
    ]
  }

  const path = machinePath(cluster.machines.indexOf(only), 'roles')
  // If it is the only control plane too, redundancy() reports it.
  if (
    all.length === 1 &&
    only.roles.includes('control-plane') &&
    controlPlanes(cluster).length === 1
  ) {
    return []
  }

  if (all.length === 1) return [doubtful('single-balancer', path, { machine: only.name })]
  if (all.length <= mostBalancers) return []

  const extra = all[mostBalancers] ?? only
  return [
    wrong('too-many-balancers', machinePath(cluster.machines.indexOf(extra), 'roles'), {
      count: all.length,
      most: mostBalancers,
    }),
  ]
}

/** Only a warning: a balancer is replaced by adding one and removing another. */
export const oddBalancers: Rule = ({ cluster }) => {
  const all = balancers(cluster)
  const [count, last, rules] = [all.length, all.at(-1), getVipManager(cluster)?.rules]
  if (!rules || !last || count <= rules.fewestBalancers || count > rules.mostBalancers) return []

  const needed = neededBalancers(cluster, count)
  if (needed === neededBalancers(cluster, count - 1)) return []

  const data = { count, needed, survives: count - needed, odd: count - 1 }
  return [doubtful('even-balancers', machinePath(cluster.machines.indexOf(last), 'roles'), data)]
}

export const balancerAddresses: Rule = ({ cluster }) =>
  (getVipManager(cluster)?.rules.unusableAddresses(balancers(cluster)) ?? []).map(
    ({ machine, problem }) => ({
      problem,
      path: machinePath(cluster.machines.indexOf(machine), 'address'),
    }),
  )

export const balancerHasUse: Rule = ({ cluster, wire }) =>
  hasVirtualIp(cluster) || wire.spec.controlPlane?.hosted
    ? []
    : cluster.machines.flatMap(({ name, roles }, i) => {
        const at = roles.indexOf('balancer')
        return at < 0
          ? []
          : [
              doubtful('unused-balancer-role', machinePath(i, 'roles', at), {
                name,
                kind: cluster.balancer,
              }),
            ]
      })
