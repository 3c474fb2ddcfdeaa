import type { VirtualIpManager } from '../manager.js'
import { changes } from './changes.js'
import { facts } from './facts.js'
import { faults } from './faults.js'
import { files } from './files.js'
import { outages } from './outages.js'
import { packages } from './packages.js'
import { rules } from './rules.js'

/**
 * Manages the virtual IP with VRRP. A balancer takes the address when it receives no adverts from a
 * holder, so a single balancer suffices, and a partition leads to several holders.
 */
export const keepalived: VirtualIpManager = {
  id: 'keepalived',
  title: 'keepalived',
  units: ['keepalived.service'],
  needed: () => 1,
  rules,
  facts,
  checks: { repair: 'systemctl restart keepalived' },
  changes,
  packages,
  traffic: 'vrrp',
  files,
  outages,
  faults,
}
