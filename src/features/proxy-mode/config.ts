import { badValue } from '../../config/rules/components.js'
import { listed, type Rule } from '../../config/rules/rule.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { proxyModeOf, proxyModes } from './model.js'

export const knownProxyMode: Rule = ({ cluster }) => {
  const mode = cluster.kubeProxy?.config?.mode
  if (mode === undefined || proxyModes.some((knownMode) => knownMode === mode)) return []
  return [badValue(['spec', 'kubeProxy', 'config', 'mode'], mode, listed(proxyModes, 'or'))]
}

/**
 * Only allows the mode to change to nftables. In iptables and ipvs mode, kube-proxy deletes the
 * nftables rules before it has its own, and each of the two leaves the other's rules in force.
 */
export const fixedProxyMode = (applied: Cluster, desired: Cluster): Problem[] => {
  const previous = proxyModeOf(applied)
  const next = proxyModeOf(desired)
  if (!previous || !next || previous === next) return []
  if (next === 'nftables' || desired.keep?.kubeProxy) return []

  return [
    problem('field-cannot-change', {
      field: 'spec.kubeProxy.config.mode',
      was: previous,
      now: next,
    }),
  ]
}
