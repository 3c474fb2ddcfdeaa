// Made by scripts/generate-docs. Do not edit.
import { addonManifests, addonCharts, policiesNeedRouted } from '../features/addons/config.js'
import { ipv6SubnetsUsable, ipv6AddressesUsable, ipv6AddressesPresent } from '../features/dual-stack/config.js'
import { fastFailoverPossible } from '../features/fast-failover/config.js'
import { nodePorts, hostedMembers, hostedService, endpointIsFree, hostedNetwork, hostIsAvailable } from '../features/hosted/config.js'
import { metricsPossible } from '../features/metrics/config.js'
import { podNetworkFieldsNeedRouted, mtuFitsIpv6, hostedClusterHasNoVxlan } from '../features/pod-network/config.js'
import { knownProxyMode } from '../features/proxy-mode/config.js'

export const featureRules = [addonManifests, addonCharts, policiesNeedRouted, ipv6SubnetsUsable, ipv6AddressesUsable, ipv6AddressesPresent, fastFailoverPossible, nodePorts, hostedMembers, hostedService, endpointIsFree, hostedNetwork, hostIsAvailable, metricsPossible, podNetworkFieldsNeedRouted, mtuFitsIpv6, hostedClusterHasNoVxlan, knownProxyMode].flat()
