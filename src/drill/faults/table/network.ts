// Network faults. `FaultSpec` (../fault.ts) documents the fields. The holder is the balancer that
// has the virtual IP. In fault ids, a "deaf" machine receives nothing and a "mute" one sends
// nothing.

import {
  type Cluster,
  getTopology,
  listMachinesWithRole,
  type MachineSpec,
  nodes,
  type Role,
} from '../../../model/cluster.js'
import { requiresManagedCluster } from '../../../model/condition.js'
import { apiEndpoints } from '../../../render/endpoint.js'
import type { VirtualIpManager } from '../../../virtual-ip/manager.js'
import { managers } from '../../../virtual-ip/managers.js'
import {
  findDnsName,
  withAnnouncements,
  withAnyVirtualIp,
  withDnsName,
  withEtcdMajority,
  withMultipleApiServers,
  withNonBalancerMachine,
  withTwoBalancers,
  withVirtualIp,
  withWorkers,
  withZones,
} from '../conditions.js'
import { losesMachines, losesNothing, losesZones } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { getNodeOutageToleranceMs, nodesNotReadyRisk } from '../host-safety.js'
import { buildManagerFaultFields } from '../vip-manager.js'
import { definePacketFault } from './packet-fault.js'

const allPackets = { incoming: ['all'], outgoing: ['all'] }

/** nftables matches for packets to all API servers, or only to the one on `machine`. */
const matchApiServers = (cluster: Cluster, machine?: MachineSpec): string[] =>
  apiEndpoints(cluster)
    .filter(({ name }) => !machine || name === machine.name)
    .map(({ address, port }) => `ip daddr ${address} tcp dport ${port}`)

/**
 * Dropping a machine's packets also affects its pods. That is a risk if a machine with this role is
 * also a worker.
 */
const warnIfRunsWorkloads =
  (role: Role) =>
  (cluster: Cluster): string | undefined => {
    const machines =
      cluster.hosted && role === 'control-plane'
        ? nodes(cluster.hosted.host)
        : listMachinesWithRole(cluster, role)

    return machines.some(({ roles }) => roles.includes('worker'))
      ? 'it also cuts off the application pods on that machine'
      : undefined
  }

const holderDefaults = {
  victim: 'virtual IP holder' as const,
  requires: withAnyVirtualIp,
  riskOnHosts: warnIfRunsWorkloads('balancer'),
}

const leaderDefaults = {
  victim: 'etcd leader' as const,
  requires: withEtcdMajority,
  riskOnHosts: warnIfRunsWorkloads('etcd'),
}

const powerLossStandIn = {
  drop: () => allPackets,
  replacesPowerLoss: true,
  riskOnHosts: 'it cuts off application pods',
  // A balancer among the victims hears no other, so it takes the virtual IP.
  expects: { causesTwoHolders: true },
} as const

const victimByPartition = {
  'the holder and the others': 'virtual IP holder',
  'the holder and one other': 'virtual IP holder and another balancer',
  all: 'every balancer',
} as const

/** Builds the faults that drop keepalived's or Pacemaker's own packets between the balancers. */
const buildManagerTrafficFaults = (manager: VirtualIpManager): FaultSpec[] =>
  manager.faults.traffic.map((partition) => {
    const { id, title, description, predicted, between, packets } = partition
    return definePacketFault({
      id,
      title,
      description,
      predicted,
      victim: victimByPartition[between],
      drop: ({ machine, victims }) => {
        if (between !== 'the holder and one other') {
          return { incoming: [packets], outgoing: [packets] }
        }

        // Each of the two drops what the other sends.
        return {
          incoming: victims
            .filter(({ name }) => name !== machine.name)
            .map(({ address }) => `ip saddr ${address} ${packets}`),
        }
      },
      lost: losesNothing,
      ...buildManagerFaultFields(manager, partition),
      alsoRequires: [withTwoBalancers],
    })
  })

/**
 * Packet loss, created by nftables on the affected machine. SSH is never blocked, so that the fault
 * can be reverted.
 */
export const networkFaults: readonly FaultSpec[] = [
  definePacketFault({
    id: 'holder-isolated',
    title: 'Virtual IP holder cut off',
    description: 'In both directions. To it, all other machines seem to be down.',
    drop: () => allPackets,
    lost: losesMachines,
    predicted: 'holder-lost',
    expects: { causesTwoHolders: true },
    ...holderDefaults,
  }),
  definePacketFault({
    id: 'control-plane-isolated',
    title: 'Control plane with the etcd leader cut off',
    description:
      'In both directions. The leader in the minority must step down, and the majority must continue.',
    drop: () => allPackets,
    lost: losesMachines,
    predicted: 'control-plane-lost',
    ...leaderDefaults,
  }),
  definePacketFault({
    id: 'worker-isolated',
    title: 'Worker cut off',
    description: 'In both directions. Its pods keep running, but Services must stop using them.',
    victim: 'worker',
    lost: losesMachines,
    predicted: 'nothing',
    requires: withWorkers,
    ...powerLossStandIn,
  }),
  definePacketFault({
    id: 'zone-isolated',
    title: 'Whole zone cut off',
    description: 'All machines of one zone at the same time, also from each other.',
    victim: 'zone',
    lost: losesZones,
    predicted: 'zone-lost',
    requires: withZones,
    ...powerLossStandIn,
  }),
  definePacketFault({
    id: 'control-plane-deaf',
    title: 'Control plane with the etcd leader receives no packets',
    description:
      'Incoming packets are lost. Its heartbeats are sent, but the responses do not arrive.',
    drop: () => ({ incoming: ['all'] }),
    lost: losesNothing,
    predicted: 'control-plane-lost',
    ...leaderDefaults,
  }),
  definePacketFault({
    id: 'control-plane-mute',
    title: 'Control plane with the etcd leader sends no packets',
    description: 'Outgoing packets are lost. It still receives packets from all machines.',
    drop: () => ({ outgoing: ['all'] }),
    lost: losesNothing,
    predicted: 'control-plane-lost',
    ...leaderDefaults,
  }),
  definePacketFault({
    id: 'holder-mute',
    title: 'Virtual IP holder sends no packets',
    description: 'Outgoing packets are lost, including those to the other balancers.',
    drop: () => ({ outgoing: ['all'] }),
    lost: losesNothing,
    predicted: 'holder-lost',
    expects: { causesTwoHolders: true },
    ...holderDefaults,
  }),
  definePacketFault({
    id: 'holder-deaf',
    title: 'Virtual IP holder receives no packets',
    description: 'Incoming packets are lost. The other balancers still hear it.',
    drop: () => ({ incoming: ['all'] }),
    lost: losesNothing,
    predicted: 'holder-deaf',
    ...holderDefaults,
  }),
  definePacketFault({
    id: 'holder-without-servers',
    title: 'Virtual IP holder reaches no API server',
    description:
      'Only the port of the API servers. The other balancers still hear it, and reach all servers.',
    drop: ({ cluster, machine }) => ({
      outgoing: matchApiServers(cluster),
      // Only new connections. An API server on the holder is its own client at this address, and
      // without that connection it stays ready while its admission of pods hangs.
      loopback: matchApiServers(cluster, machine).map((match) => `${match} tcp flags syn`),
    }),
    lost: losesNothing,
    predicted: 'holder-cut-off',
    ...holderDefaults,
    requires: withVirtualIp,
    riskOnHosts: (cluster) =>
      listMachinesWithRole(cluster, 'balancer').some((balancer) =>
        nodes(cluster).includes(balancer),
      )
        ? nodesNotReadyRisk
        : undefined,
  }),
  definePacketFault({
    id: 'apiservers-cut',
    title: 'No API server accepts connections',
    description:
      'No balancer does better than the holder, so the virtual IP must neither move nor vanish.',
    victim: 'every control plane',
    drop: ({ cluster, machine }) => ({
      incoming: matchApiServers(cluster, machine),
      loopback: matchApiServers(cluster, machine),
    }),
    lost: losesNothing,
    predicted: 'servers-cut',
    expects: {
      apiLost: true,
      holderStays: true,
      headline: 'pod to Service to pod',
      also: { DNS: 'servers-cut' },
    },
    riskOnHosts: 'the API is not available meanwhile',
    requires: withTwoBalancers,
    alsoRequires: [withWorkers, requiresManagedCluster("it needs quorate's test pods")],
  }),
  definePacketFault({
    id: 'etcd-pair-cut',
    title: 'etcd leader and one follower cut from each other',
    description: 'The third member reaches both. Without pre-vote, this causes repeated elections.',
    victim: 'etcd leader and a follower',
    drop: ({ machine, victims }) => {
      const peerAddress =
        victims.find((victim) => victim.name !== machine.name)?.address ?? machine.address
      return { incoming: [`ip saddr ${peerAddress}`], outgoing: [`ip daddr ${peerAddress}`] }
    },
    lost: losesNothing,
    predicted: 'etcd-leader-stuck',
    requires: withEtcdMajority,
  }),
  ...managers.flatMap(buildManagerTrafficFaults),
  definePacketFault({
    id: 'apiserver-etcd-cut',
    title: 'API server cut off from its etcd member',
    description:
      'Only port 2379. The API server accepts connections, but can neither read nor write.',
    victim: 'API server with an etcd of its own',
    drop: ({ cluster, victims, machine }) => {
      if (getTopology(cluster) === 'stacked') return { loopback: ['tcp dport 2379'] }

      const member = listMachinesWithRole(cluster, 'etcd').find(
        (candidate) => candidate.name !== machine.name && !victims.includes(candidate),
      )
      return { outgoing: [`ip daddr ${member?.address ?? machine.address} tcp dport 2379`] }
    },
    lost: losesNothing,
    predicted: 'api-server-without-store',
    requires: withMultipleApiServers,
  }),
  definePacketFault({
    id: 'workers-cut',
    // 20 s covers the partition and the time until TCP retransmits the lost packets.
    riskOnHosts: (cluster) =>
      getNodeOutageToleranceMs(cluster) < 20_000 ? nodesNotReadyRisk : undefined,
    title: 'Workers cut off from the endpoint',
    description:
      'Their nodes cannot report their state. Their pods must keep running and must not be evicted immediately.',
    victim: 'every worker',
    drop: ({ cluster }) => {
      // With node-local balancers, the endpoint is every API server.
      const servers = cluster.balancer === 'node-local' ? apiEndpoints(cluster) : [cluster.endpoint]
      return {
        outgoing: servers.map(({ address, port }) => `ip daddr ${address} tcp dport ${port}`),
      }
    },
    lost: losesNothing,
    predicted: 'nothing',
    // With node-local balancers, new connections reach the proxy on the same node, which is cut off
    // from the API servers. So the outage is measured with writes instead.
    expects: { headline: 'writes', also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    requires: withWorkers,
  }),
  // This fault drops no packets. It reuses the defaults of a packet fault with another mechanism.
  {
    ...definePacketFault({
      id: 'rogue-virtual-ip',
      title: 'An unknown machine takes the virtual IP',
      description:
        'A machine without the role balancer adds the address and announces it. The holder must get the traffic back, and the check must detect it.',
      victim: 'machine without the role balancer',
      drop: () => ({}),
      lost: losesNothing,
      predicted: 'address-claimed',
      expects: {
        also: { 'API server directly': 'nothing' },
        causesTwoHolders: true,
        detectedByCheck: 'virtual-ip/one-holder',
      },
      requires: withNonBalancerMachine,
    }),
    mechanism: {
      kind: 'script',
      script: 'take-virtual-ip',
      parameters: ({ machine, cluster }) => ({
        address: machine.address,
        virtual_ip: cluster.endpoint.address,
      }),
    },
    alsoRequires: [withAnnouncements],
    tools: ['arping'],
    activeWhen: 'the machine has the address, and the check for a single holder fails',
    revertedWhen: 'the machine does not have the address',
  },
  definePacketFault({
    id: 'dns-lost',
    title: 'No machine reaches a name server',
    description:
      'Port 53 outside the pod and Service subnets. The cluster uses addresses, so the API, pods and the names of Services must keep working.',
    victim: 'every machine',
    drop: ({ cluster, id }) => {
      // The drill of a hosted control plane includes the machines of its host cluster, so exempt
      // the subnets of both.
      const clusters = cluster.hosted ? [cluster, cluster.hosted.host] : [cluster]
      const subnets = clusters.flatMap(({ network }) => [network.podSubnet, network.serviceSubnet])
      const externalMatch = subnets.map((subnet) => `ip daddr != ${subnet}`).join(' ')

      // The lookup uses a unique name, so that no cache or hosts file can resolve it.
      return {
        outgoing: ['udp', 'tcp'].map((protocol) => `${externalMatch} ${protocol} dport 53`),
        lookup: `${id}.${findDnsName(cluster)}.`,
      }
    },
    lost: losesNothing,
    predicted: 'nothing',
    expects: { also: { 'pod to Service to pod': 'nothing', DNS: 'nothing' } },
    riskOnHosts: 'applications cannot resolve names outside the cluster meanwhile',
    requires: withDnsName,
  }),
  definePacketFault({
    id: 'large-packets-lost',
    riskOnHosts: warnIfRunsWorkloads('control-plane'),
    title: 'Packets above 1400 bytes lost at a control plane',
    description: 'A wrong MTU on the path: handshakes succeed, but large responses never arrive.',
    victim: 'another API server',
    drop: () => ({ incoming: ['ip length > 1400'], outgoing: ['ip length > 1400'] }),
    lost: losesNothing,
    predicted: 'control-plane-lost',
    requires: withMultipleApiServers,
  }),
]
