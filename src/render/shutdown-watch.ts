import { type Cluster, isNode, type MachineSpec, nodes } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'

export const shutdownWatchUnit = 'quorate-shutdown-watch.service'
const script = `${libexec}/shutdown-watch`

/**
 * Only where pods can move to another node. A node that was taken over has no graceful shutdown.
 */
export const watchesShutdown = (cluster: Cluster, { roles, keep }: MachineSpec): boolean =>
  !keep && isNode({ roles }) && nodes(cluster).length > 1

/**
 * Takes the pods of a node that shuts down out of their Services. guest/services/shutdown-watch.sh
 * explains why.
 */
export const shutdownWatchFiles = ({ name }: MachineSpec): ManagedFile[] => [
  {
    path: script,
    content: guestFile('services/shutdown-watch.sh'),
    mode: 0o755,
    unit: shutdownWatchUnit,
  },
  {
    path: `/etc/systemd/system/${shutdownWatchUnit}`,
    unit: shutdownWatchUnit,
    content: `[Unit]
Description=Takes the pods of this node out of their Services when it shuts down
After=dbus.service
ConditionPathExists=/run/dbus/system_bus_socket

[Service]
Environment=NODE=${name}
RuntimeDirectory=quorate-shutdown
ExecStart=${script}
Restart=always
RestartSec=5s
`,
  },
]
