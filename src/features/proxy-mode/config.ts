import { badValue } from '../../config/rules/components.js'
import { listed, type Rule } from '../../config/rules/rule.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, problem } from '../../model/problem.js'
import { proxyModeOf, proxyModes } from './model.js'

export const knownProxyMode: Rule = ({ cluster }) => {
  const mode = cluster.kubeProxy?.config?.mode
  if (mode === undefined || proxyModes.some((known) => known === mode)) return []
  return [badValue(['spec', 'kubeProxy', 'config', 'mode'], mode, listed(proxyModes, 'or'))]
}

/**
 * In the other two modes, kube-proxy deletes the rules of nftables before it has its own, and each
 * of them leaves the rules of the other in force.
 */
export const fixedProxyMode = (applied: Cluster, desired: Cluster): Problem[] => {
  const [was, now] = [proxyModeOf(applied), proxyModeOf(desired)]
  if (!was || !now || was === now || now === 'nftables' || desired.keep?.kubeProxy) return []
  return [problem('field-cannot-change', { field: 'spec.kubeProxy.config.mode', was, now })]
}
