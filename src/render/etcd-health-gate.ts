// The etcd health gate: a service that rejects peer connections until the local member is serving.
// Without it, three members that started together took 11.4 s. guest/services/etcd-health-gate.sh
// explains why.

import { type Cluster, etcdMachines } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'
import { etcdHealthPort } from './etcd.js'

export const etcdGateUnit = 'quorate-etcd-gate.service'
const script = `${libexec}/etcd-health-gate`

/** Only with several members, because only these wait for each other when they start together. */
export const needsEtcdGate = (cluster: Cluster): boolean => etcdMachines(cluster).length > 1

/** The gate's script and systemd unit. */
export const etcdGateFiles = (): ManagedFile[] => [
  { path: script, content: guestFile('services/etcd-health-gate.sh'), mode: 0o755 },
  {
    path: `/etc/systemd/system/${etcdGateUnit}`,
    content: `[Unit]
Description=etcd health gate: rejects connections of peers until the etcd member of this machine serves
Before=kubelet.service etcd.service

[Service]
Environment=PEER_PORT=2380 ETCD_HEALTH_PORT=${etcdHealthPort}
# Seconds.
Environment=TIMEOUT=20
ExecStartPre=-${script} reject
ExecStart=${script} accept-when-healthy

[Install]
WantedBy=multi-user.target
`,
  },
]
