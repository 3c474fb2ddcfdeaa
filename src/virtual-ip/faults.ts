// Describes the failures that `quorate drill` injects into a virtual IP manager (keepalived or
// Pacemaker). The "holder" is the load balancer that has the virtual IP.

import type { VipManagerFailure } from './outages.js'

interface ManagerFault {
  /** As in `quorate drill --only`. */
  id: string
  title: string
  description: string
  /** Selects the predicted outage, in `Outages.own`. */
  predicted: VipManagerFailure
  /**
   * How many machines have the address meanwhile, if the fault itself decides that. Otherwise it
   * must never be more than one.
   */
  holders?: 'two' | 'none'
}

/** A fault of one of the manager's processes on the holder. */
export interface VipProcessFault extends ManagerFault {
  how: 'kill' | 'freeze' | 'stop'
  /** Its name as a failure domain. */
  component: string
  /** File name of its processes, or a pattern. */
  program: string
  unit: string
}

/** A loss of the packets that the balancers exchange. */
export interface TrafficFault extends ManagerFault {
  between: 'the holder and the others' | 'the holder and one other' | 'all'
  /** An nftables match for the packets to drop. */
  packets: string
}

export type ObservedManager = 'keepalived'

/** What a drill does to the manager, and what it may expect of it. */
export interface VipFaults {
  processes: readonly VipProcessFault[]
  traffic: readonly TrafficFault[]
  /** The id of the fault that a quick drill includes. */
  quick: string
  /** Whatever packets are lost, the address never has two holders. */
  isExclusive: boolean
  /**
   * The field of an observed machine that says what starts the manager. If absent, a drill does not
   * touch the balancers of clusters that quorate did not build.
   */
  observedAs?: ObservedManager
}
