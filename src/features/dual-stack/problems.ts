import type { CodeEntries } from '../../model/problem.js'

/** Problems with IPv4/IPv6 dual-stack settings. */
export const dualStackCodes = {
  'Q1114 invalid-ipv6-setting': {
    title: 'Unusable IPv6 setting',
    message: '{field} {why}',
    remedy: '{remedy}',
    explain: `With spec.network.ipv6, pods and Services have addresses of both families. Every node
then needs an ipv6Address, and every load balancer does if the endpoint has one. The cluster itself
always uses IPv4.

Every node gets a /64 of the IPv6 pod subnet, which has a prefix length from 48 to 60. The Service
subnet has one from 108 to 124.`,
    exit: 2,
  },
} satisfies CodeEntries
