// The doctor rule for cluster components that are stopped, or not enabled at boot.

import {
  type DiscoveredHost,
  type DiscoveredProcess,
  type Discovery,
  findConfiguredProcess,
  hasAddress,
} from '../../model/discovery.js'
import type { Rule } from '../analyzer.js'
import {
  isManagedByPacemaker,
  listPacemakerPeers,
  pacemakerHasEndpoint,
} from '../pacemaker/hosts.js'
import { findEndpointInstance, findEndpointProxy } from './balancers.js'

/** Excludes unrelated web servers and etcd instances, and services that Pacemaker starts itself. */
const servesCluster = (
  discovery: Discovery,
  host: DiscoveredHost,
  { program }: DiscoveredProcess,
): boolean => {
  if (isManagedByPacemaker(host, program)) return false
  if (program === 'corosync' || program === 'pacemaker') {
    return pacemakerHasEndpoint(discovery, host)
  }
  if (program === 'keepalived') return findEndpointInstance(discovery, host) !== undefined
  if (program === 'etcd') {
    return discovery.etcd?.some(({ machine }) => machine === host.name) === true
  }
  if (program === 'kubelet') {
    return discovery.api?.nodes?.some(({ metadata }) => metadata.name === host.name) === true
  }

  return program.startsWith('kube-') || findEndpointProxy(discovery, host)?.program === program
}

export const componentNotRunning: Rule = {
  id: 'cluster/not-running',
  title: 'A component does not run, or will not after a reboot',
  explanation: `While the other hosts work, nobody notices that a standby is down, or that its service was started by hand and never
enabled. The cluster then has less redundancy than its configuration shows.`,
  *check({ discovery }) {
    const corosyncMembers = discovery.hosts.flatMap((host) => listPacemakerPeers(discovery, host))
    for (const host of discovery.hosts) {
      const { stopped = [], processes = [], units = {} } = host.live ?? {}
      const referringHost = discovery.hosts.find((other) =>
        findEndpointInstance(discovery, other)?.peers.some((peer) => hasAddress(host, peer)),
      )
      if (referringHost && !findConfiguredProcess(host, 'keepalived')) {
        yield {
          host: host.name,
          message: `keepalived neither runs nor is enabled, although ${referringHost.name} has this host as its peer.`,
          consequence: 'This host does not take over the virtual IP.',
          correction: ['systemctl enable --now keepalived'],
        }
      }

      const isListed = corosyncMembers.some(
        ({ name, address = '' }) =>
          hasAddress(host, address) || (name ?? address) === host.live?.hostname,
      )
      if (isListed && !findConfiguredProcess(host, 'pacemaker')) {
        yield {
          host: host.name,
          message: `Pacemaker neither runs nor is enabled, although Corosync has this host in its list of nodes.`,
          consequence: 'This host does not take over the virtual IP.',
          correction: ['systemctl enable --now corosync pacemaker'],
        }
      }

      const stoppedComponents = stopped.filter((process) => servesCluster(discovery, host, process))
      for (const { program, unit, manifest } of stoppedComponents) {
        yield {
          host: host.name,
          message: `${program} does not run, although ${unit ?? manifest} is there.`,
          consequence: 'The cluster survives one failure less.',
          correction: [unit ? `journalctl -u ${unit} -n 50` : 'journalctl -u kubelet -n 50'],
        }
      }

      const runningComponents = processes.filter((process) =>
        servesCluster(discovery, host, process),
      )
      for (const { program, unit = '' } of runningComponents) {
        // Corosync need not be enabled, because pacemaker.service starts it.
        if (units[unit]?.enabled === false && program !== 'corosync') {
          yield {
            host: host.name,
            message: `${unit} runs, but is not enabled.`,
            consequence: `After a reboot, ${program} may not start. The cluster then survives one failure less.`,
            correction: [`systemctl enable ${unit}`],
          }
        }
      }
    }
  },
}
