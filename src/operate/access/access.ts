import type { Fleet } from '../../machine/fleet.js'
import type { Cluster } from '../../model/cluster.js'
import { type Connections, openConnections } from '../../observe/connections.js'
import type { KeptPki, Pki } from '../../pki/pki.js'
import { type Credentials, readObserved } from '../state/observed.js'
import type { StateDir } from '../state/state.js'
import type { Target } from './place.js'

/**
 * What it takes to read a cluster, whoever built it: its machines, its API servers and its etcd
 * members. Always close it.
 */
export interface Access {
  cluster: Cluster
  state: StateDir
  fleet: Fleet
  /** Undefined if this computer has none for the cluster. */
  credentials: Credentials | undefined
  /** Clients for every API server and etcd member. Undefined without credentials. */
  connections: Connections | undefined
  close(): Promise<void>
}

export const issueCredentials = async (
  pki: Pki | KeptPki,
  cluster: Cluster,
): Promise<Credentials> => ({
  api: await pki.adminTls(),
  etcd: await pki.etcdTls(cluster),
})

/**
 * Does not connect yet. The credentials are issued by `pki`, or are those of an observed cluster.
 * `host`: the connections to the host cluster of a hosted control plane.
 */
export const openAccess = async (
  { cluster, fleet, state }: Omit<Target, 'provider'>,
  pki: Pki | KeptPki | undefined,
  host?: Connections,
): Promise<Access> => {
  const issued = pki && (await issueCredentials(pki, cluster))
  const credentials = cluster.observed ? (await readObserved(state))?.credentials : issued
  const connections =
    credentials &&
    openConnections({
      cluster,
      fleet,
      adminTls: credentials.api,
      etcdTls: credentials.etcd,
      ...(host ? { host } : {}),
    })

  const close = async (): Promise<void> => {
    connections?.close()
    await fleet.close()
  }

  return { cluster, state, fleet, credentials, connections, close }
}
