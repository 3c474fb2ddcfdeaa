import { joinNames } from '../../base/join-names.js'
import { reportBadValue } from '../../config/rules/components.js'
import type { Rule } from '../../config/rules/rule.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { getKubeProxyMode, proxyModes } from './model.js'

export const knownProxyMode: Rule = ({ cluster }) => {
  const mode = cluster.kubeProxy?.config?.mode
  if (mode === undefined || proxyModes.some((knownMode) => knownMode === mode)) return []
  return [
    reportBadValue(['spec', 'kubeProxy', 'config', 'mode'], mode, joinNames(proxyModes, 'or')),
  ]
}

/**
 * Only allows the mode to change to nftables. In iptables and ipvs mode, kube-proxy deletes the
 * nftables rules before it has its own, and each of the two leaves the other's rules in force.
 */
export const validateProxyModeChange = (applied: Cluster, desired: Cluster): Problem[] => {
  const previous = getKubeProxyMode(applied)
  const next = getKubeProxyMode(desired)
  if (!previous || !next || previous === next) return []
  if (next === 'nftables' || desired.keep?.kubeProxy) return []

  return [
    problem('field-cannot-change', {
      field: 'spec.kubeProxy.config.mode',
      was: previous,
      now: next,
      reason: 'only a change to nftables keeps the Services working',
    }),
  ]
}
