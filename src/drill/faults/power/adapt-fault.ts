import type { Cluster } from '../../../model/cluster.js'
import { always, withMultipleApiServers } from '../conditions.js'
import type { FaultSpec } from '../fault.js'

/** The faults that need neither SSH nor etcd, apart from the controls. */
export const apiOnlyFaults: Record<'quick' | 'full', readonly string[]> = {
  quick: ['control-plane-power', 'worker-power'],
  full: ['control-plane-power', 'worker-power', 'zone-power', 'machine-power'],
}

/** Adapts a fault to a cluster whose machines the operator turns off. */
export const adaptToPowerSwitch = (fault: FaultSpec, { observed }: Cluster): FaultSpec => {
  // The plan uses it for the machines of a zone that must not be lost as a whole.
  if (fault.id === 'machine-power') return { ...fault, requires: always }
  if (fault.id !== 'control-plane-power' || !observed?.apiOnly) return fault

  // The API does not tell which etcd member leads.
  return {
    ...fault,
    title: 'Power loss of a control plane',
    victim: 'control plane',
    requires: { ...withMultipleApiServers, unmetReason: 'fewer than two Nodes are control planes' },
  }
}
