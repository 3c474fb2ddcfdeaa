import type { Changes } from './changes.js'
import type { Checks } from './checks.js'
import type { Traffic } from './connections.js'
import type { Facts } from './facts.js'
import type { Faults } from './faults.js'
import type { ManagerFiles } from './files.js'
import type { Outages } from './outages.js'
import type { Packages } from './packages.js'
import type { Rules } from './rules.js'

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
  rules: Rules
  facts: Facts
  checks: Checks
  changes: Changes
  packages: Packages
  traffic: Traffic
  files: ManagerFiles
  outages: Outages
  faults: Faults
}
