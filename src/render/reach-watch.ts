import { balancers, type Cluster, controlPlanes, hasVirtualIp, type MachineSpec } from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'
import { apiServerPort } from './endpoint.js'

export const reachWatchUnit = 'quorate-reach-watch.service'
/** A balancer listens here while it reaches an API server. */
export const reachPort = 8405
const script = `${libexec}/reach-watch`

/** Only where another balancer can take the virtual IP. */
export const watchesReach = (cluster: Cluster, machine: MachineSpec): boolean =>
  hasVirtualIp(cluster) && machine.roles.includes('balancer') && balancers(cluster).length > 1

const addressesOf = (machines: readonly MachineSpec[]): string => machines.map(({ address }) => address).join(',')

/** Takes the virtual IP from a balancer that is cut off. guest/services/reach-watch.pl explains when. */
export const reachWatchFiles = (cluster: Cluster, machine: MachineSpec, { connectMs }: Timing): ManagedFile[] => [
  { path: script, content: guestFile('services/reach-watch.pl'), mode: 0o755, unit: reachWatchUnit },
  {
    path: `/etc/systemd/system/${reachWatchUnit}`,
    unit: reachWatchUnit,
    content: `[Unit]
Description=Finds out whether this load balancer is cut off from the API servers
StartLimitIntervalSec=0

[Service]
Environment=ADDRESS=${machine.address} TIMEOUT=${connectMs / 1000}
Environment=SERVERS=${addressesOf(controlPlanes(cluster))} API_PORT=${apiServerPort}
Environment=PEERS=${addressesOf(balancers(cluster).filter(({ name }) => name !== machine.name))} PEER_PORT=${reachPort}
Environment=MACHINES=${addressesOf(cluster.machines)}
# Removed when the service ends, so the verdict cannot outlive it.
RuntimeDirectory=quorate-reach
ExecStart=${script}
Restart=always
RestartSec=1s
`,
  },
]
