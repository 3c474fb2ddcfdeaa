import type { VipChanges } from './changes.js'
import type { VipChecks } from './checks.js'
import type { Traffic } from './connections.js'
import type { VipFactsCollector } from './facts.js'
import type { VipFaults } from './faults.js'
import type { ManagerFiles } from './files.js'
import type { Outages } from './outages.js'
import type { Packages } from './packages.js'
import type { VipRules } from './rules.js'

/**
 * What moves the virtual IP between the balancers, as data and pure functions. Other directories
 * call `getVipManager`, and never test which manager it returns.
 */
export interface VirtualIpManager {
  /** As in `spec.balancer`. */
  id: string
  /** For messages. */
  title: string
  /** Its systemd services, in the order of their start. */
  units: readonly string[]
  /** How many of this number of balancers must work, so that one of them has the address. */
  needed: (balancerCount: number) => number
  rules: VipRules
  facts: VipFactsCollector
  checks: VipChecks
  changes: VipChanges
  packages: Packages
  traffic: Traffic
  files: ManagerFiles
  outages: Outages
  faults: VipFaults
}
