import type { Rule } from './rule.js'
import type { CommonRule } from './rules/between.js'
import { clocks, identity, packetSizes, reach } from './rules/between.js'
import {
  address,
  coveringRoutes,
  firewalld,
  firewalldPorts,
  nameServers,
  nftSets,
  ports,
  virtualIp,
} from './rules/network.js'
import { disk, diskLatency, memory, processors, swap } from './rules/resources.js'
import { containerdDirectories, containers, leftovers, services } from './rules/software.js'
import {
  automaticReboot,
  cgroups,
  firstPrograms,
  kernel,
  modules,
  operatingSystem,
  overcommitment,
  processorType,
  selinux,
} from './rules/system.js'

/** The preflight rules that evaluate each host on its own. */
export const rules: readonly Rule[] = [
  ...[
    operatingSystem,
    firstPrograms,
    processorType,
    kernel,
    modules,
    cgroups,
    selinux,
    automaticReboot,
  ],
  ...[processors, memory, overcommitment, swap, disk, diskLatency],
  ...[address, ports, firewalld, firewalldPorts, nftSets, virtualIp, coveringRoutes, nameServers],
  ...[services, leftovers, containerdDirectories, containers],
]

export const commonRules: readonly CommonRule[] = [clocks, identity, packetSizes, reach]
