// NetworkPolicies that keep quorate's own pods working under the user's default-deny policies.
// Policies add up, so these allow no more than a cluster without policies does.

import type { NetworkPolicy } from '../../../client/kubernetes-network.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { matchesLabelSelector } from '../../../client/kubernetes-selector.js'
import type { Cluster } from '../../../model/cluster.js'
import { dnsLabels } from '../../../render/coredns-scheduling.js'
import { probeNamespace } from '../../../render/probe.js'
import { metallbNamespace } from './metallb.js'

export const exemptionPrefix = 'quorate-exempts-'

export const isExemptionName = (name: string): boolean => name.startsWith(exemptionPrefix)

export const isExemption = ({ kind, metadata }: KubernetesObject): boolean =>
  kind === 'NetworkPolicy' && isExemptionName(metadata.name)

const ruleFields = { Ingress: 'ingress', Egress: 'egress' } as const
type Direction = keyof typeof ruleFields
const bothDirections: readonly Direction[] = ['Ingress', 'Egress']

const exempt = (
  name: string,
  namespace: string,
  matchLabels?: Record<string, string>,
  directions = bothDirections,
): NetworkPolicy => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'NetworkPolicy',
  metadata: { name: `${exemptionPrefix}${name}`, namespace },
  spec: {
    podSelector: matchLabels ? { matchLabels } : {},
    policyTypes: [...directions],
    ...Object.fromEntries(directions.map((direction) => [ruleFields[direction], [{}]])),
  },
})

export const renderExemptions = ({ addons, loadBalancer }: Cluster): NetworkPolicy[] => [
  exempt('test-pods', probeNamespace),
  ...(loadBalancer ? [exempt('metallb', metallbNamespace, { app: 'metallb' })] : []),
  ...(addons?.localStorage
    ? [exempt('local-path', 'local-path-storage', undefined, ['Egress'])]
    : []),
  ...(addons?.metricsServer
    ? [exempt('metrics-server', 'kube-system', { 'k8s-app': 'metrics-server' })]
    : []),
]

/**
 * Exempts CoreDNS only where these policies of kube-system allow it nothing at all. Any policy that
 * selects it sends every query through the enforcer, and the user's own rules for it must hold.
 */
export const renderDnsExemptions = (policies: readonly NetworkPolicy[]): NetworkPolicy[] => {
  const specs = policies
    .filter(({ metadata }) => !isExemptionName(metadata.name))
    .map(({ spec }) => spec ?? {})
    .filter(({ podSelector = {} }) => matchesLabelSelector(podSelector, dnsLabels))

  const deniesAll = (direction: Direction): boolean =>
    specs.some(({ policyTypes = ['Ingress'] }) => policyTypes.includes(direction)) &&
    specs.every((spec) => !spec[ruleFields[direction]]?.length)

  const directions = bothDirections.filter(deniesAll)
  return directions.length > 0 ? [exempt('coredns', 'kube-system', dnsLabels, directions)] : []
}
