import type { Rule } from '../analyzer.js'
import { certificateExpiryRule, certificateMissingName } from './certificates.js'
import { nodeHasVirtualIp, oneLoadBalancer, virtualIpHolders } from './endpoint.js'
import { keysDiffer } from './keys.js'
import { outdatedEndpointRecord } from './kubeadm-records.js'
import { strayManifest } from './manifests.js'
import { pinnedComponent, pinnedUser } from './pinned.js'
import { dnsOnOneNode, quorumInOneZone, tooFewControlPlanes } from './placement.js'
import { componentNotRunning } from './services.js'
import { hasLiveHosts } from './topology.js'

/** The rules that need a running cluster. They report nothing if doctor was given only files. */
export const liveRules: readonly Rule[] = [
  tooFewControlPlanes,
  quorumInOneZone,
  dnsOnOneNode,
  pinnedComponent,
  pinnedUser,
  oneLoadBalancer,
  outdatedEndpointRecord,
  virtualIpHolders,
  nodeHasVirtualIp,
  certificateExpiryRule,
  certificateMissingName,
  keysDiffer,
  componentNotRunning,
  strayManifest,
].map((rule) => ({
  ...rule,
  check: (site) => (site.discovery.api || hasLiveHosts(site.discovery) ? rule.check(site) : []),
}))
