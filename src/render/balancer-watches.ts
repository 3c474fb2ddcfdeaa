// Two monitoring services ("watches") on load balancers with a virtual IP. reach-watch detects that
// this balancer is cut off from the API servers, so that it gives up the virtual IP. nginx-checks
// adds the active health checks that open-source nginx does not have.

import {
  balancers,
  type Cluster,
  controlPlanes,
  hasVirtualIp,
  type MachineSpec,
} from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { getProxyKind } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'
import { apiServerPort } from './endpoint.js'
import { nginxUser } from './nginx.js'
import type { RenderOptions } from './options.js'

/**
 * A service beside the proxy of a virtual IP. quorate-network.service starts it, so that adding it
 * restarts no proxy.
 */
interface WatchService {
  /** Name of the script in guest/services/, which documents the service and its variables. */
  name: string
  description: string
  isNeeded: (cluster: Cluster) => boolean
  variables: (
    cluster: Cluster,
    machine: MachineSpec,
    timing: Timing,
    options: RenderOptions,
  ) => Record<string, string | number>
  /** Unit file lines that undo the service's effect when it stops. */
  cleanUp: string
}

/** A balancer listens here while it reaches an API server. */
export const reachPort = 8403

const joinAddresses = (machines: readonly MachineSpec[]): string =>
  machines.map(({ address }) => address).join(',')

const reachWatch: WatchService = {
  name: 'reach-watch',
  description: 'Finds out whether this load balancer is cut off from the API servers',
  isNeeded: (cluster) => balancers(cluster).length > 1,
  variables: (cluster, machine, { connectMs }) => ({
    ADDRESS: machine.address,
    PEERS: joinAddresses(balancers(cluster).filter(({ name }) => name !== machine.name)),
    PEER_PORT: reachPort,
    MACHINES: joinAddresses(cluster.machines),
    TIMEOUT: connectMs / 1000,
  }),
  cleanUp: 'RuntimeDirectory=quorate-reach',
}

const nginxChecks: WatchService = {
  name: 'nginx-checks',
  description: 'Keeps nginx away from API servers that are not ready',
  isNeeded: (cluster) => getProxyKind(cluster) === 'nginx' && controlPlanes(cluster).length > 1,
  variables: (_cluster, _machine, { backendCheck: check }, { family }) => ({
    PROXY_USER: nginxUser(family),
    INTERVAL: check.intervalMs / 1000,
    FAST_INTERVAL: check.fastIntervalMs / 1000,
    TIMEOUT: check.timeoutMs / 1000,
    FALL: check.fall,
    KEEP_SESSIONS: check.cutMs / 1000,
  }),
  cleanUp: 'ExecStopPost=-/usr/sbin/nft delete table inet quorate_nginx_checks',
}

const watches = [reachWatch, nginxChecks]
const getUnitName = ({ name }: WatchService): string => `quorate-${name}.service`

const listWatches = (cluster: Cluster, { roles }: MachineSpec): WatchService[] =>
  hasVirtualIp(cluster) && roles.includes('balancer')
    ? watches.filter(({ isNeeded }) => isNeeded(cluster))
    : []

export const balancerWatchUnits = watches.map(getUnitName)

export const listBalancerWatchUnits = (cluster: Cluster, machine: MachineSpec): string[] =>
  listWatches(cluster, machine).map(getUnitName)

export const watchesReach = (cluster: Cluster, machine: MachineSpec): boolean =>
  listWatches(cluster, machine).includes(reachWatch)

/** The scripts and units of the services that monitor the API servers from a load balancer. */
export const balancerWatchFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): ManagedFile[] =>
  listWatches(cluster, machine).flatMap((watch) => {
    const unit = getUnitName(watch)
    const script = `${libexec}/${watch.name}`
    const variables = {
      SERVERS: joinAddresses(controlPlanes(cluster)),
      API_PORT: apiServerPort,
      ...watch.variables(cluster, machine, timing, options),
    }

    const environment = Object.entries(variables).map(
      ([name, value]) => `Environment=${name}=${value}`,
    )

    const content = `[Unit]
Description=${watch.description}
StartLimitIntervalSec=0

[Service]
${environment.join('\n')}
ExecStart=${script}
${watch.cleanUp}
Restart=always
RestartSec=1s
`

    return [
      { path: script, content: guestFile(`services/${watch.name}.pl`), mode: 0o755, unit },
      { path: `/etc/systemd/system/${unit}`, content, unit },
    ]
  })
