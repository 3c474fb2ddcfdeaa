import { defaultMtu } from '../model/settings/pod-network.js'

export const cniConfigPath = '/etc/cni/net.d/10-quorate.conflist'

/**
 * Network configuration for the pods of one node: a point-to-point link for each pod, addresses
 * from the node's own subnet, host ports. Written before kubelet starts, so that the node is ready
 * without a network add-on. The node routes all packets, also between its own pods. A bridge would
 * need br_netfilter for Services, which also sends the packets of virtual machines on the host
 * through its firewall. routes.ts does the masquerading, because the plugin would also hide pod
 * addresses from pods on other nodes.
 */
export const renderCniConfig = (podCidrs: readonly string[], mtu = defaultMtu): string =>
  `${JSON.stringify(
    {
      cniVersion: '1.0.0',
      name: 'quorate',
      plugins: [
        {
          type: 'ptp',
          ...(mtu === defaultMtu ? {} : { mtu }),
          ipam: {
            type: 'host-local',
            ranges: podCidrs.map((subnet) => [{ subnet }]),
            routes: podCidrs.map((subnet) => ({
              dst: subnet.includes(':') ? '::/0' : '0.0.0.0/0',
            })),
          },
        },
        { type: 'portmap', capabilities: { portMappings: true }, backend: 'nftables' },
      ],
    },
    undefined,
    2,
  )}\n`
