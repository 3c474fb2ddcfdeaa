import type { Finding } from './finding.js'
import { featureRules } from './of-features.js'
import { machineAddresses, uniqueAddresses } from './rules/addresses.js'
import {
  balancerAddresses,
  balancerCountInRange,
  balancerRoleIsUsed,
  warnOfEvenBalancers,
} from './rules/balancers.js'
import { kubeletSettings, kubeProxySettings } from './rules/components.js'
import {
  anonymousHealthChecks,
  controlPlaneFiles,
  controlPlanePatches,
} from './rules/control-plane-files.js'
import { dnsSettings } from './rules/dns.js'
import { firewallPorts, proxy, registries } from './rules/egress.js'
import {
  endpointAddress,
  endpointIsNotMachineAddress,
  endpointOutsidePods,
  endpointPortFree,
  nodeLocalAddressFree,
  nodeLocalEndpoint,
  uniqueEndpoints,
  virtualIpInSubnet,
} from './rules/endpoint.js'
import { endpointHasAddress, endpointName, extraNames } from './rules/endpoint-names.js'
import { etcdFlags } from './rules/etcd-settings.js'
import { etcdEndpoints, etcdPrefix } from './rules/external-etcd.js'
import { featureGates } from './rules/feature-gates.js'
import {
  backupCredentials,
  backupPossible,
  etcdFiles,
  networkManifest,
  settingFiles,
  sshFiles,
} from './rules/files.js'
import { keptParts } from './rules/keep.js'
import { labGateway } from './rules/lab.js'
import { labelsAndTaints, metallbIsSchedulable } from './rules/labels.js'
import {
  etcdInternalOrExternal,
  etcdMemberCountIsOdd,
  etcdNotMixed,
  redundancy,
  rolesOnce,
  someControlPlane,
  someEtcd,
  stackedComplete,
} from './rules/members.js'
import { clusterName, machineNames, uniqueNames, zoneNames } from './rules/names.js'
import { oidcFlags } from './rules/oidc.js'
import { addressForEachPod, podCidrForEachNode } from './rules/pod-addresses.js'
import { addressPools, dnsReplicas } from './rules/pools.js'
import type { Rule, ValidationInput } from './rules/rule.js'
import { hardenedProfile } from './rules/security.js'
import { sshUsers } from './rules/ssh.js'
import {
  disjointSubnets,
  dnsDomain,
  podBlocks,
  serviceSubnetSize,
  subnetSyntax,
} from './rules/subnets.js'
import { knownComponentVersions, knownVersion } from './rules/version.js'
import {
  componentsWorkAcrossSubnets,
  machinesInZoneSubnets,
  validZoneSubnets,
} from './rules/zone-subnets.js'
import {
  balancersSpread,
  membersSpread,
  rolesSpread,
  severalZones,
  zonesComplete,
  zonesSpeltAlike,
} from './rules/zones.js'

const rules: readonly Rule[] = [
  ...[clusterName, machineNames, zoneNames, uniqueNames],
  ...[machineAddresses, uniqueAddresses],
  ...[subnetSyntax, disjointSubnets, podBlocks, serviceSubnetSize, dnsDomain],
  ...[podCidrForEachNode, addressForEachPod],
  ...[validZoneSubnets, machinesInZoneSubnets, componentsWorkAcrossSubnets],
  ...[
    endpointAddress,
    endpointIsNotMachineAddress,
    virtualIpInSubnet,
    endpointOutsidePods,
    nodeLocalEndpoint,
    nodeLocalAddressFree,
    endpointPortFree,
    uniqueEndpoints,
  ],
  ...[endpointName, extraNames, endpointHasAddress],
  ...[
    someControlPlane,
    someEtcd,
    etcdInternalOrExternal,
    etcdMemberCountIsOdd,
    stackedComplete,
    etcdNotMixed,
    redundancy,
    rolesOnce,
  ],
  ...[
    etcdFlags,
    controlPlaneFiles,
    controlPlanePatches,
    anonymousHealthChecks,
    oidcFlags,
    featureGates,
  ],
  ...[balancerCountInRange, warnOfEvenBalancers, balancerAddresses, balancerRoleIsUsed],
  ...[kubeletSettings, kubeProxySettings, dnsSettings, labelsAndTaints, metallbIsSchedulable],
  ...[zonesComplete, zonesSpeltAlike, severalZones, rolesSpread, membersSpread, balancersSpread],
  ...[addressPools, dnsReplicas, labGateway],
  ...[registries, proxy, firewallPorts],
  ...featureRules,
  ...[
    etcdEndpoints,
    etcdPrefix,
    etcdFiles,
    backupPossible,
    backupCredentials,
    networkManifest,
    sshFiles,
    sshUsers,
    settingFiles,
  ],
  hardenedProfile,
  keptParts,
  knownVersion,
  knownComponentVersions,
]

/** Runs all cross-field rules on a cluster file that has passed schema validation. */
export const validate = (subject: ValidationInput): Finding[] =>
  rules.flatMap((rule) => rule(subject))
