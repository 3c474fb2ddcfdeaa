import {
  balancers,
  type Cluster,
  controlPlanes,
  hasVirtualIp,
  type MachineSpec,
} from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { proxyIn } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'
import { apiServerPort } from './endpoint.js'
import { nginxUser } from './nginx.js'
import type { RenderOptions } from './options.js'

/**
 * A service beside the proxy of a virtual IP. quorate-network.service starts it, so that adding it
 * restarts no proxy.
 */
interface Watch {
  /** Of its script in guest/services/, which explains it and its variables. */
  name: string
  description: string
  isNeeded: (cluster: Cluster) => boolean
  variables: (
    cluster: Cluster,
    machine: MachineSpec,
    timing: Timing,
    options: RenderOptions,
  ) => Record<string, string | number>
  /** Lines of its unit that remove its effect when it ends. */
  cleanUp: string
}

/** A balancer listens here while it reaches an API server. */
export const reachPort = 8403

const addressesOf = (machines: readonly MachineSpec[]): string =>
  machines.map(({ address }) => address).join(',')

const reach: Watch = {
  name: 'reach-watch',
  description: 'Finds out whether this load balancer is cut off from the API servers',
  isNeeded: (cluster) => balancers(cluster).length > 1,
  variables: (cluster, machine, { connectMs }) => ({
    ADDRESS: machine.address,
    PEERS: addressesOf(balancers(cluster).filter(({ name }) => name !== machine.name)),
    PEER_PORT: reachPort,
    MACHINES: addressesOf(cluster.machines),
    TIMEOUT: connectMs / 1000,
  }),
  cleanUp: 'RuntimeDirectory=quorate-reach',
}

const nginxChecks: Watch = {
  name: 'nginx-checks',
  description: 'Keeps nginx away from API servers that are not ready',
  isNeeded: (cluster) => proxyIn(cluster) === 'nginx' && controlPlanes(cluster).length > 1,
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

const watches = [reach, nginxChecks]
const unitOf = ({ name }: Watch): string => `quorate-${name}.service`

const watchesOn = (cluster: Cluster, { roles }: MachineSpec): Watch[] =>
  hasVirtualIp(cluster) && roles.includes('balancer')
    ? watches.filter(({ isNeeded }) => isNeeded(cluster))
    : []

export const balancerWatchUnits = watches.map(unitOf)

export const balancerWatchUnitsOn = (cluster: Cluster, machine: MachineSpec): string[] =>
  watchesOn(cluster, machine).map(unitOf)

export const watchesReach = (cluster: Cluster, machine: MachineSpec): boolean =>
  watchesOn(cluster, machine).includes(reach)

export const balancerWatchFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): ManagedFile[] =>
  watchesOn(cluster, machine).flatMap((watch) => {
    const [unit, script] = [unitOf(watch), `${libexec}/${watch.name}`]
    const variables = {
      SERVERS: addressesOf(controlPlanes(cluster)),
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
