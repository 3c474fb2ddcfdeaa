import type { Rule } from '../program.js'
import { certificateEnds, certificateLacksName } from './certificates.js'
import { nodeHasVirtualIp, oneLoadBalancer, virtualIpHolders } from './endpoint.js'
import { keysDiffer } from './keys.js'
import { outdatedEndpointRecord } from './kubeadm-records.js'
import { pinnedComponent, pinnedUser } from './pinned.js'
import { dnsOnOneNode, quorumInOneZone, tooFewControlPlanes } from './placement.js'
import { notRunning } from './services.js'
import { hasHosts } from './topology.js'

/** The rules that need a live cluster. */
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
  certificateEnds,
  certificateLacksName,
  keysDiffer,
  notRunning,
].map((rule) => ({
  ...rule,
  check: (site) => (site.discovery.api || hasHosts(site.discovery) ? rule.check(site) : []),
}))
