import type { Rule } from './rule.js'
import type { CrossHostRule } from './rules/cross-host.js'
import { clocks, identity, packetSizes, reachability } from './rules/cross-host.js'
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
import { cpuCount, disk, diskLatency, memory, swap } from './rules/resources.js'
import { containerdDirectories, containers, leftovers, services } from './rules/software.js'
import {
  appArmor,
  automaticReboot,
  cgroups,
  cpuArchitecture,
  kernel,
  modules,
  operatingSystem,
  overcommitment,
  prerequisiteTools,
  selinux,
} from './rules/system.js'

/** The preflight rules that evaluate each host on its own. */
export const rules: readonly Rule[] = [
  ...[
    operatingSystem,
    prerequisiteTools,
    cpuArchitecture,
    kernel,
    modules,
    cgroups,
    selinux,
    appArmor,
    automaticReboot,
  ],
  ...[cpuCount, memory, overcommitment, swap, disk, diskLatency],
  ...[address, ports, firewalld, firewalldPorts, nftSets, virtualIp, coveringRoutes, nameServers],
  ...[services, leftovers, containerdDirectories, containers],
]

/** The preflight rules that compare the hosts with each other. */
export const crossHostRules: readonly CrossHostRule[] = [
  clocks,
  identity,
  packetSizes,
  reachability,
]
