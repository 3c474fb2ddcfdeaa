import type { Finding } from './finding.js'
import { featureRules } from './of-features.js'
import { machineAddresses, uniqueAddresses } from './rules/addresses.js'
import { balancerAddresses, balancerHasUse, oddBalancers, someBalancer } from './rules/balancers.js'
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
  endpointIsNoMachine,
  endpointOutsidePods,
  endpointPortFree,
  entriesDiffer,
  nodeLocalAddressFree,
  nodeLocalEndpoint,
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
import { labelsAndTaints, placeForMetallb } from './rules/labels.js'
import {
  etcdNotMixed,
  oddMembers,
  oneEtcd,
  redundancy,
  rolesOnce,
  someControlPlane,
  someEtcd,
  stackedComplete,
} from './rules/members.js'
import { clusterName, machineNames, uniqueNames, zoneNames } from './rules/names.js'
import { oidcFlags } from './rules/oidc.js'
import { addressForEachPod, partForEachNode } from './rules/pod-addresses.js'
import { addressPools, dnsReplicas } from './rules/pools.js'
import type { Rule, Subject } from './rules/rule.js'
import { hardenedProfile } from './rules/security.js'
import {
  disjointSubnets,
  dnsDomain,
  podBlocks,
  serviceSubnetSize,
  subnetTexts,
} from './rules/subnets.js'
import { knownVersion } from './rules/version.js'
import { machinesInZoneSubnets, partsCrossRouters, zoneSubnetTexts } from './rules/zone-subnets.js'
import {
  balancersSpread,
  kindsSpread,
  membersSpread,
  severalZones,
  zonesComplete,
} from './rules/zones.js'

const rules: readonly Rule[] = [
  ...[clusterName, machineNames, zoneNames, uniqueNames],
  ...[machineAddresses, uniqueAddresses],
  ...[subnetTexts, disjointSubnets, podBlocks, serviceSubnetSize, dnsDomain],
  ...[partForEachNode, addressForEachPod],
  ...[zoneSubnetTexts, machinesInZoneSubnets, partsCrossRouters],
  ...[
    endpointAddress,
    endpointIsNoMachine,
    virtualIpInSubnet,
    endpointOutsidePods,
    nodeLocalEndpoint,
    nodeLocalAddressFree,
    endpointPortFree,
    entriesDiffer,
  ],
  ...[endpointName, extraNames, endpointHasAddress],
  ...[
    someControlPlane,
    someEtcd,
    oneEtcd,
    oddMembers,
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
  ...[someBalancer, oddBalancers, balancerAddresses, balancerHasUse],
  ...[kubeletSettings, kubeProxySettings, dnsSettings, labelsAndTaints, placeForMetallb],
  ...[zonesComplete, severalZones, kindsSpread, membersSpread, balancersSpread],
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
    settingFiles,
  ],
  hardenedProfile,
  keptParts,
  knownVersion,
]

/** Checks rules across fields. All fields must be valid. */
export const validate = (subject: Subject): Finding[] => rules.flatMap((rule) => rule(subject))
