import { parseProbes } from '../../drill/probes/application/probe.js'
import type { MeasuredCluster } from '../../drill/probes/measured-cluster.js'
import { withoutMachines } from '../../model/cluster.js'
import { getCurrentAccess, type Session } from '../access/session.js'
import type { Provider } from '../provider/provider.js'

/**
 * Converts the cluster of a session for `measureDuring`. Throws cluster-not-built if this computer
 * has no keys for it, and probe-invalid.
 */
export const toMeasuredCluster = async (
  session: Pick<
    Session,
    'cluster' | 'fleet' | 'pki' | 'credentials' | 'connections' | 'toleratedFailures'
  >,
  provider: Provider,
  probes?: readonly string[],
): Promise<MeasuredCluster> => {
  const { cluster, fleet, toleratedFailures } = session
  const { api, connections } = await getCurrentAccess(session)

  return {
    cluster: withoutMachines(cluster, toleratedFailures?.workers ?? []),
    fleet,
    connections,
    probes: parseProbes(probes),
    adminTls: api,
    ...provider.getProbeAccess(),
  }
}
