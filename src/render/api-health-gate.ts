import { type Cluster, controlPlanes, hasEtcdPod, type MachineSpec, topologyOf } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'
import { apiServerPort } from './endpoint.js'
import { etcdHealthPort, etcdPeerPort } from './etcd.js'

export const apiGateUnit = 'quorate-api-gate.service'
const script = `${libexec}/api-health-gate`

/** Under CPU or disk contention, a member may take this many times as long as another one. */
const busyFactor = 5

/** Only for an API server with its own etcd member, and with other API servers that can take over. */
export const needsApiGate = (cluster: Cluster, machine: MachineSpec): boolean =>
  topologyOf(cluster) === 'stacked' && hasEtcdPod(machine) && controlPlanes(cluster).length > 1

/**
 * Rejects connections to an API server while the etcd member beside it does not respond. guest/services/api-health-gate.pl explains why.
 */
export const apiGateFiles = ({ address }: Pick<MachineSpec, 'address'>, { etcd: { lookMs, silentMs } }: Timing): ManagedFile[] => [
  { path: script, content: guestFile('services/api-health-gate.pl'), mode: 0o755, unit: apiGateUnit },
  {
    path: `/etc/systemd/system/${apiGateUnit}`,
    unit: apiGateUnit,
    content: `[Unit]
Description=API health gate: rejects connections to this API server while its etcd member does not answer
StartLimitIntervalSec=0

[Service]
Environment=API_ADDRESS=${address} API_PORT=${apiServerPort} ETCD_HEALTH_PORT=${etcdHealthPort} ETCD_PEER_PORT=${etcdPeerPort}
# Seconds.
Environment=PROBE_INTERVAL=${lookMs / 1000} PROBE_TIMEOUT=${silentMs / 1000} BUSY_TIMEOUT=${(busyFactor * silentMs) / 1000}
ExecStart=${script}
ExecStopPost=-/usr/sbin/nft delete table inet quorate_api_gate
Restart=always
RestartSec=1s

[Install]
WantedBy=multi-user.target
`,
  },
]
