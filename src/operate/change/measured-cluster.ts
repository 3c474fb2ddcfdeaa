import type { Lab } from '../../lab/lab.js'
import { mountedCgroups } from '../../lab/mounted-cgroups.js'
import { withoutMachines } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { parseProbes } from '../../probes/application/probe.js'
import type { MeasuredCluster } from '../../probes/measured-cluster.js'
import type { Session } from '../access/session.js'

/** Converts the cluster of a session for `measureDuring`. Throws cluster-not-built if this computer has no keys for it, and probe-invalid. */
export const measuredCluster = async (
  {
    cluster,
    fleet,
    pki,
    credentials,
    connections,
    excused,
  }: Pick<Session, 'cluster' | 'fleet' | 'pki' | 'credentials' | 'connections' | 'excused'>,
  lab: Lab | undefined,
  probes?: readonly string[],
): Promise<MeasuredCluster> => {
  if (!credentials || !connections) throw problemError('cluster-not-built', { cluster: cluster.name })
  return {
    cluster: withoutMachines(cluster, excused?.workers ?? []),
    fleet,
    connections,
    probes: parseProbes(probes),
    adminTls: (await pki?.adminTls()) ?? credentials.api,
    ...(lab ? { network: lab.paths.namespace, cgroups: mountedCgroups(lab.paths.cgroup) } : {}),
  }
}
