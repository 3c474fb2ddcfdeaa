// Doctor rules for the control plane endpoint of a running cluster. A holder is a host that
// currently has the virtual IP, and the manager is keepalived or Pacemaker.

import { findConfiguredProcess, findRunningProcess, hasAddress } from '../../model/discovery.js'
import type { Rule } from '../analyzer.js'
import { findEndpointProxy, findVirtualIpManager } from './balancers.js'
import { getNodeInternalIp, getResolvedAddresses } from './topology.js'

const holderLossOutages = [{ fault: 'holder-power', span: 'until repaired' as const }]

const adviceByManager = {
  keepalived: {
    several: [
      '# Allow the IP protocol 112 between the load balancers, and look whether their adverts arrive:',
      'tcpdump -n ip proto 112',
    ],
    none: ['# Look why keepalived does not take it:', 'journalctl -u keepalived -n 50'],
  },
  pacemaker: {
    several: [
      "# Allow Corosync's UDP port, usually 5405, between the load balancers, and look whom each of them sees:",
      'corosync-quorumtool -s',
    ],
    none: ['# Look why Pacemaker does not start it:', 'crm_mon --one-shot --inactive --failcounts'],
  },
}

export const virtualIpHolders: Rule = {
  id: 'cluster/virtual-ip-holders',
  title: 'The virtual IP is on no host, or on several',
  explanation: `Exactly one load balancer must have the virtual IP. Two have it if they do not receive each other's adverts: a firewall
drops the IP protocol 112, the network drops multicast, or their settings differ. It also stays behind if keepalived was
killed. With Pacemaker, two have it if nodes continue without a majority. None has it if all checks fail, or Pacemaker has no
majority. Doctor reads the hosts within a few seconds, so run it again to rule out a failover.`,
  *check({ discovery }) {
    const address = discovery.endpoint?.address ?? ''
    const balancers = discovery.hosts.filter(
      (host) =>
        host.live &&
        (findVirtualIpManager(discovery, host) ||
          findConfiguredProcess(host, 'kube-vip')?.manifest),
    )
    const holders = balancers.filter((host) => hasAddress(host, address))
    const [firstHolder, secondHolder] = holders

    // Skip clusters with kube-vip: in BGP mode, every host rightly has the address.
    const managers = balancers.map((host) => findVirtualIpManager(discovery, host))
    const [manager] = managers
    if (!manager || managers.includes(undefined)) return

    const advice = adviceByManager[manager]
    const mayBeElsewhere =
      discovery.unreached?.some(
        ({ roles }) => roles.includes('balancer') || roles.includes('control-plane'),
      ) ||
      balancers.length < 2 ||
      discovery.hosts.some(({ live }) => live?.neighbours[address])

    if (secondHolder) {
      yield {
        message: `${holders.map(({ name }) => name).join(' and ')} have the virtual IP ${address} at the same time.`,
        consequence:
          'Connections break whenever a client or router learns the other hardware address.',
        harm: 'cuts-normal-use',
        correction: advice.several,
      }
    } else if (
      firstHolder &&
      !findRunningProcess(firstHolder, findVirtualIpManager(discovery, firstHolder) ?? manager)
    ) {
      yield {
        host: firstHolder.name,
        message: `${firstHolder.name} has the virtual IP ${address}, but its ${manager} does not run.`,
        consequence: `If the proxy on ${firstHolder.name} fails, the address stays there, and the API is down until somebody logs in.`,
        outages: [{ fault: 'proxy-stop', span: 'until repaired' }],
        correction: [`systemctl restart ${manager}`],
      }
    } else if (!firstHolder && !mayBeElsewhere) {
      yield {
        message: `None of ${balancers.map(({ name }) => name).join(', ')} has the virtual IP ${address}.`,
        consequence: 'The API is down now for every client of the endpoint.',
        harm: 'cuts-normal-use',
        correction: advice.none,
      }
    }
  },
}

export const oneLoadBalancer: Rule = {
  id: 'cluster/one-load-balancer',
  isAboutRedundancy: true,
  title: 'The endpoint is the address of one load balancer',
  explanation: `The endpoint of the cluster is the primary address of a host with haproxy or nginx, and nothing moves it to another host. Several
control planes do not help if the one machine in front of them fails.`,
  *check({ discovery }) {
    const { endpoint } = discovery
    if (!endpoint || getResolvedAddresses(discovery, endpoint.host).length !== 1) return

    // Match only primary addresses: a secondary one may be a virtual IP, such as Pacemaker adds.
    const host = discovery.hosts.find(({ live }) =>
      Object.values(live?.addresses ?? {}).some(
        ([primaryAddress]) =>
          primaryAddress?.startsWith(`${endpoint.address}/`) && !primaryAddress.endsWith('/32'),
      ),
    )

    const listens =
      host &&
      findEndpointProxy(discovery, host)?.listeners.some(({ port }) => port === endpoint.port)
    if (host && listens && !findVirtualIpManager(discovery, host)) {
      yield {
        host: host.name,
        message: `The endpoint ${endpoint.host} is the primary address of ${host.name}.`,
        consequence: `If ${host.name} fails, the API is down until it is back.`,
        outages: holderLossOutages,
        correction: [
          '# Add a second load balancer, and let keepalived move the address of the endpoint between them.',
        ],
      }
    }
  },
}

export const nodeHasVirtualIp: Rule = {
  id: 'cluster/node-has-virtual-ip',
  title: 'A node has registered the virtual IP as its address',
  explanation: `Without --node-ip, kubelet chooses an address of the host, which can be the virtual IP. When that moves, requests for this
node reach another one.`,
  *check({ discovery }) {
    const address = discovery.endpoint?.address
    if (!discovery.hosts.some((host) => findVirtualIpManager(discovery, host))) return

    for (const node of discovery.api?.nodes ?? []) {
      if (getNodeInternalIp(node) !== address) continue

      const { name } = node.metadata
      yield {
        host: name,
        message: `The node ${name} has the virtual IP ${address} as its address.`,
        consequence: `After a failover, logs, exec and the pod network of ${name} fail until its kubelet restarts.`,
        correction: [
          `KUBELET_EXTRA_ARGS=--node-ip=${discovery.hosts.find((host) => host.name === name)?.live?.address ?? 'ADDRESS'}`,
        ],
      }
    }
  },
}
