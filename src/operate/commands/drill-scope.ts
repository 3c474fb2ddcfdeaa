// The machines that a drill or `heal` may affect, and the access to them.

import { createSshHeartbeats } from '../../drill/faults/power/heartbeat.js'
import type { PowerAccess } from '../../drill/faults/power/restore-power.js'
import { buildDrillScope, type ClusterAccess, type DrillScope } from '../../drill/faults/scope.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import type { CommandOptions } from '../options.js'
import { getPoweredOffDir } from '../state/state.js'
import type { PowerOptions } from './drill-request.js'

const toFaultAccess = ({ cluster, fleet, provider }: Target): ClusterAccess => ({
  cluster,
  fleet,
  ...provider.faultAccess,
})

/** A cluster and, if its control plane is hosted, the nodes of the host cluster. */
export const getTargetScope = (target: Target): DrillScope => {
  const host = target.cluster.hosted?.host
  return buildDrillScope(
    toFaultAccess(target),
    host && toFaultAccess(createTarget(host, target.state.providerName)),
  )
}

export const getHostsPower = (
  { cluster, fleet }: DrillScope,
  { powerSwitch, emit }: PowerOptions & CommandOptions,
): PowerAccess => ({
  powerSwitch,
  heartbeats: createSshHeartbeats(fleet),
  recordsDir: getPoweredOffDir(cluster.name),
  emit,
})
