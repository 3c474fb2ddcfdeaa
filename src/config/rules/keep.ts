// `keep` in a cluster file lists what quorate leaves as it is after taking over a kubeadm cluster,
// such as the Corefile or kube-proxy.

import { needsKeptProxy } from '../../features/takeover/model.js'
import { isNode } from '../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { reportBadValue, reportNoEffect } from './components.js'
import { machinePath, type Rule } from './rule.js'

/** A kept component must exist, and no other field may try to change it. */
export const keptParts: Rule = ({ cluster }) => {
  const { keep = {}, dns, machines, network } = cluster
  const ignoredDnsFields =
    keep.corefile && hasCoredns(cluster)
      ? (['stubDomains', 'upstreams'] as const).filter((field) => dns[field])
      : []

  const findings = ignoredDnsFields.map((field) =>
    reportNoEffect(
      ['spec', 'dns', field],
      'with spec.keep.corefile, you edit the ConfigMap coredns yourself',
    ),
  )

  if (keep.kubeProxy && !hasKubeProxy(cluster)) {
    findings.push(reportNoEffect(['spec', 'keep', 'kubeProxy'], 'kube-proxy is not enabled'))
  }

  if (keep.overlappingSubnets && !keep.kubeProxy && needsKeptProxy(cluster)) {
    findings.push(
      reportBadValue(
        ['spec', 'keep', 'overlappingSubnets'],
        true,
        'spec.keep.kubeProxy too: with nftables, kube-proxy would drop all traffic to the machines',
      ),
    )
  }

  for (const [i, machine] of machines.entries()) {
    if (machine.keep && !isNode(machine)) {
      findings.push(reportNoEffect(machinePath(i, 'keep'), 'the machine is not a node'))
    }
  }

  if (network.plugin.kind === 'routed' && machines.some((machine) => machine.keep)) {
    findings.push(
      reportBadValue(
        ['spec', 'network', 'plugin'],
        'routed',
        'none or a manifest, because a machine with keep has its own network plugin',
      ),
    )
  }

  return findings
}
