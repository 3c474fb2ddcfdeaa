import type { Cluster } from '../../model/cluster.js'
import { type Connections, openConnections } from '../../observe/connections.js'
import { findPki } from '../../pki/pki.js'
import type { HostAccess } from '../../steps/context.js'
import type { ProviderName } from '../state/state.js'
import { createTarget } from './cluster-target.js'

/**
 * Connections to the host cluster of a hosted control plane, for the duration of a session. Opening
 * them changes nothing.
 */
export interface HostClusterClients {
  access: HostAccess
  /** Undefined if this computer has no keys for the host cluster. */
  connections: Connections | undefined
  close(): Promise<void>
}

export const openHostCluster = async (
  hostCluster: Cluster,
  providerName: ProviderName,
  signal?: AbortSignal,
): Promise<HostClusterClients> => {
  const { fleet, state } = createTarget(hostCluster, providerName)
  const pki = await findPki(state.pki)
  const connections =
    pki &&
    openConnections({
      cluster: hostCluster,
      fleet,
      adminTls: await pki.adminTls(),
      etcdTls: await pki.etcdTls(hostCluster),
    })

  return {
    access: {
      cluster: hostCluster,
      fleet,
      known: connections !== undefined,
      api: async (deadlineMs) => connections?.anyServer.ready(deadlineMs, { signal }),
    },
    connections,
    close: async () => {
      connections?.close()
      await fleet.close()
    },
  }
}
