// The API health gate: a service on each stacked control plane that rejects connections to the API
// server while its local etcd member does not respond, so that load balancers try another server.
// guest/services/api-health-gate.pl has the details.

import {
  type Cluster,
  controlPlanes,
  getTopology,
  hasEtcdPod,
  type MachineSpec,
} from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { apiServerPort } from './endpoint.js'
import { etcdClientPort, etcdHealthPort, etcdPeerPort } from './etcd.js'
import { gateServiceFiles } from './gate-service.js'

export const apiGateUnit = 'quorate-api-gate.service'

/** Under CPU or disk contention, a member may take this many times as long as another one. */
const busyFactor = 5

/**
 * Only for an API server with its own etcd member, and with other API servers that can take over.
 */
export const needsApiGate = (cluster: Cluster, machine: MachineSpec): boolean =>
  getTopology(cluster) === 'stacked' && hasEtcdPod(machine) && controlPlanes(cluster).length > 1

/**
 * The gate's script and systemd unit. `lookMs` is the probe interval, `silentMs` the probe timeout.
 */
export const apiGateFiles = (
  { address }: Pick<MachineSpec, 'address'>,
  { etcd: { lookMs, silentMs } }: Timing,
): ManagedFile[] =>
  gateServiceFiles({
    unit: apiGateUnit,
    name: 'api-health-gate',
    description:
      'API health gate: rejects connections to this API server while its etcd member does not answer',
    variables: `API_ADDRESS=${address} API_PORT=${apiServerPort} ETCD_HEALTH_PORT=${etcdHealthPort} ETCD_CLIENT_PORT=${etcdClientPort} ETCD_PEER_PORT=${etcdPeerPort}`,
    seconds: `PROBE_INTERVAL=${lookMs / 1000} PROBE_TIMEOUT=${silentMs / 1000} BUSY_TIMEOUT=${(busyFactor * silentMs) / 1000}`,
    table: 'quorate_api_gate',
  })
