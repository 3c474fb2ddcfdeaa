import { needsKeptProxy } from '../../features/takeover/model.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { reportBadValue, reportNoEffect } from './components.js'
import { machinePath, type Rule } from './rule.js'

/** What a cluster keeps after a takeover must exist, and no other field may try to change it. */
export const keptParts: Rule = ({ cluster }) => {
  const { keep = {}, dns, machines, network } = cluster
  const ignoredDnsFields =
    keep.corefile && hasCoredns(cluster)
      ? (['stubDomains', 'upstreams'] as const).filter((field) => dns[field])
      : []

  const isNode = (roles: readonly string[]): boolean =>
    roles.includes('control-plane') || roles.includes('worker')

  return [
    ...ignoredDnsFields.map((field) =>
      reportNoEffect(
        ['spec', 'dns', field],
        'with spec.keep.corefile, you edit the ConfigMap coredns yourself',
      ),
    ),
    ...(keep.kubeProxy && !hasKubeProxy(cluster)
      ? [reportNoEffect(['spec', 'keep', 'kubeProxy'], 'kube-proxy is not enabled')]
      : []),
    ...(keep.overlappingSubnets && !keep.kubeProxy && needsKeptProxy(cluster)
      ? [
          reportBadValue(
            ['spec', 'keep', 'overlappingSubnets'],
            true,
            'spec.keep.kubeProxy too: with nftables, kube-proxy would drop all traffic to the machines',
          ),
        ]
      : []),
    ...machines.flatMap(({ keep, roles }, i) =>
      keep && !isNode(roles)
        ? [reportNoEffect(machinePath(i, 'keep'), 'the machine is not a node')]
        : [],
    ),
    ...(network.plugin.kind === 'routed' && machines.some((machine) => machine.keep)
      ? [
          reportBadValue(
            ['spec', 'network', 'plugin'],
            'routed',
            'none or a manifest, because a machine with keep has its own network plugin',
          ),
        ]
      : []),
  ]
}
