import { quorumSize } from '../../model/cluster.js'
import type { VirtualIpManager } from '../manager.js'
import { changes } from './changes.js'
import { facts } from './facts.js'
import { faults } from './faults.js'
import { files } from './files.js'
import { corosyncPort } from './names.js'
import { outages } from './outages.js'
import { packages } from './packages.js'
import { rules } from './rules.js'

/**
 * Manages the virtual IP with Corosync and Pacemaker. A majority of the balancers decides which one
 * has the address. Without a majority, none has it.
 */
export const pacemaker: VirtualIpManager = {
  id: 'pacemaker',
  title: 'Pacemaker',
  units: ['corosync.service', 'pacemaker.service'],
  needed: quorumSize,
  rules,
  facts,
  checks: { repair: 'crm_mon -1 --include=bans,failcounts' },
  changes,
  packages,
  traffic: `${corosyncPort}/udp`,
  files,
  outages,
  faults,
}
