import { errorAt } from '../../config/finding.js'
import { reportBadValue } from '../../config/rules/components.js'
import type { Rule } from '../../config/rules/rule.js'
import { getPodMtu, minIpv6Mtu, usesVxlan, vxlanOverheadBytes } from './model.js'

export const podNetworkFieldsNeedRouted: Rule = ({ cluster: { network } }) => {
  if (network.plugin.kind === 'routed') return []

  return (['encapsulation', 'mtu'] as const)
    .filter((field) => network[field] !== undefined)
    .map((field) =>
      errorAt('setting-without-effect', ['spec', 'network', field], {
        field: `spec.network.${field}`,
        reason: 'your own network plugin has its own settings',
      }),
    )
}

export const mtuFitsIpv6: Rule = ({ cluster }) => {
  const { ipv6, mtu } = cluster.network
  if (!ipv6 || getPodMtu(cluster) >= minIpv6Mtu) return []

  const minimum = minIpv6Mtu + (usesVxlan(cluster) ? vxlanOverheadBytes : 0)
  const expected = `at least ${minimum}, or remove spec.network.ipv6`
  return [reportBadValue(['spec', 'network', 'mtu'], mtu, expected)]
}

export const hostedClusterHasNoVxlan: Rule = ({ cluster }) => {
  if (!cluster.hosted || !usesVxlan(cluster)) return []

  const expected = 'none: the API servers run in the host cluster, which is outside of the tunnels'
  return [reportBadValue(['spec', 'network', 'encapsulation'], 'vxlan', expected)]
}
