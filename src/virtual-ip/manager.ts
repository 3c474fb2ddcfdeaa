// A virtual IP manager is the software that fails the API address over between the load balancers:
// keepalived or Pacemaker. Each implements this interface in its own directory.

import type { VipChanges } from './changes.js'
import type { VipChecks } from './checks.js'
import type { Traffic } from './connections.js'
import type { VipFactsCollector } from './facts.js'
import type { VipFaults } from './faults.js'
import type { ManagerFiles } from './files.js'
import type { Outages } from './outages.js'
import type { Packages } from './packages.js'
import type { VipRules } from './rules.js'

/** Other directories get a manager from `getVipManager`, and never test which one it is. */
export interface VirtualIpManager {
  /** The suffix of `spec.balancer`, such as `keepalived` in `haproxy-keepalived`. */
  id: string
  /** The name in messages. */
  title: string
  /** Its systemd services, in start order. */
  units: readonly string[]
  /** How many balancers must work for one to hold the virtual IP: one, or a majority. */
  needed: (balancerCount: number) => number
  /** What it requires of a cluster file, such as the number of balancers. */
  rules: VipRules
  /** How to read its state on a balancer. */
  facts: VipFactsCollector
  /** The hint for a failed health check. */
  checks: VipChecks
  /** How to start it, add and remove balancers, and switch to or from another manager. */
  changes: VipChanges
  /** The operating system packages to install. */
  packages: Packages
  /** The protocol between the balancers, which firewalls must allow. */
  traffic: Traffic
  /** Its configuration files, scripts and systemd drop-ins. */
  files: ManagerFiles
  /** The predicted downtime of the virtual IP after each kind of failure. */
  outages: Outages
  /** The failures that `quorate drill` can inject into it. */
  faults: VipFaults
}
