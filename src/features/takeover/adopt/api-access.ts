// quorate points the `kubernetes` Service at the load balancer. This decides whether that could cut
// off an adopted cluster's pods, for example through their egress policies.

import { isInSubnet } from '../../../base/ipv4.js'
import type { ApiAddress } from '../../../model/cluster.js'
import { apiServerPort } from '../../../render/endpoint.js'
import { type Draft, listHostsWithRole } from './draft.js'
import type { EndpointSettings } from './endpoint.js'

interface EgressRule {
  to?: { ipBlock?: { cidr: string; except?: string[] } }[]
  ports?: { port?: number | string; endPort?: number }[]
}

const allows = ({ to = [], ports = [] }: EgressRule, { address, port }: ApiAddress): boolean => {
  const contains = (cidr: string): boolean => isInSubnet(address, cidr)

  const allowsAddress =
    to.length === 0 ||
    to.some(({ ipBlock }) => ipBlock && contains(ipBlock.cidr) && !ipBlock.except?.some(contains))
  if (!allowsAddress) return false

  return (
    ports.length === 0 ||
    ports.some(
      ({ port: first = port, endPort = first }) => Number(first) <= port && port <= Number(endPort),
    )
  )
}

/**
 * The NetworkPolicies that let pods reach an API server, but not the endpoint. Policies match on
 * the address behind the Service kubernetes.
 */
const findBlockingPolicies = (
  draft: Draft,
  { address = '', port = apiServerPort }: EndpointSettings['endpoint'],
): string[] => {
  const servers = listHostsWithRole(draft, 'control-plane').map(({ machine }) => ({
    address: machine.address,
    port: apiServerPort,
  }))

  return (draft.discovery.api?.networkPolicies ?? []).flatMap(({ metadata, spec }) => {
    const reaches = (destination: ApiAddress): boolean =>
      (spec?.egress ?? []).some((rule: EgressRule) => allows(rule, destination))

    return servers.some(reaches) && !reaches({ address, port })
      ? [`${metadata.namespace}/${metadata.name}`]
      : []
  })
}

/**
 * Policies of Calico and Cilium that limit where pods connect to. quorate does not interpret their
 * selectors, sets and entities.
 */
const listPluginEgressPolicies = ({ discovery }: Draft): string[] =>
  (discovery.api?.pluginPolicies ?? []).flatMap(
    ({ metadata: { namespace, name }, spec, specs = [] }) =>
      [spec, ...specs].some((rules) => rules?.egress || rules?.egressDeny)
        ? [namespace ? `${namespace}/${name}` : name]
        : [],
  )

/**
 * Whether pods must continue to reach the API servers directly. quorate cannot tell whether a
 * user-managed load balancer is redundant, keeps idle connections open, or lets a control plane
 * reach itself.
 */
export const podsBypassBalancer = (
  draft: Draft,
  { balancer, endpoint }: EndpointSettings,
): boolean => {
  if (listHostsWithRole(draft, 'control-plane').length === 1) {
    const names = [...findBlockingPolicies(draft, {}), ...listPluginEgressPolicies(draft)]
    if (names.length > 0) {
      draft.notes.push(
        `Before you add control planes, allow the new endpoint in the NetworkPolicies ${names.join(', ')}.`,
      )
    }

    return balancer === 'external'
  }

  if (!balancer.endsWith('-keepalived')) return true

  const names = findBlockingPolicies(draft, endpoint)
  if (names.length > 0) {
    draft.notes.push(
      `Pods do not use the virtual IP, because the NetworkPolicies ${names.join(', ')} allow only the API servers.`,
    )
  }

  const pluginPolicies = listPluginEgressPolicies(draft)
  if (pluginPolicies.length > 0) {
    draft.notes.push(
      `Pods do not use the virtual IP, because the policies ${pluginPolicies.join(', ')} may forbid it. If they allow it, remove keep.podsBypassBalancer.`,
    )
  }

  return names.length + pluginPolicies.length > 0
}
