import { z } from 'zod'
import { text } from './field-types.js'

export const defaultIpv6Subnets = {
  podSubnet: 'fd00:10:244::/48',
  serviceSubnet: 'fd00:10:96::/112',
} as const

export const networkIpv6Settings = {
  ipv6: z
    .strictObject({
      podSubnet: text('IPv6 pod CIDR; every node gets a /64 of it.', {
        default: defaultIpv6Subnets.podSubnet,
      }).optional(),
      serviceSubnet: text('IPv6 Service CIDR.', {
        default: defaultIpv6Subnets.serviceSubnet,
      }).optional(),
    })
    .meta({
      description:
        'Dual stack: pods and Services also get IPv6 addresses. {} = with the default subnets; absent = IPv4 only.',
    })
    .optional(),
}

export const machineIpv6Settings = {
  ipv6Address: text('IPv6 address of the machine. With spec.network.ipv6, every node needs one.', {
    format: 'ipv6',
  }).optional(),
}

export const endpointIpv6Settings = {
  ipv6Address: text(
    'A second virtual IP, for clients with IPv6. It moves with the first one. Needs spec.network.ipv6.',
    { format: 'ipv6' },
  ).optional(),
}
