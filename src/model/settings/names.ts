import { z } from 'zod'
import { text } from './field-types.js'

export const endpointNameSettings = {
  name: text(
    'DNS name of the API in the kubeconfigs of users. The cluster itself never needs it to resolve.',
  ).optional(),
  extraNames: z
    .array(text('A DNS name, which can begin with *., or an IPv4 address.'))
    .meta({
      description: 'Additional subject alternative names (SANs) for the API server certificates.',
    })
    .optional(),
}

export const zoneSubnetSettings = {
  zoneSubnets: z
    .record(z.string(), text('Subnet of the machines of this zone.'))
    .meta({
      description:
        'A subnet for each zone, zone: CIDR, with routers between them. Needs your own network plugin, and no virtual IP.',
    })
    .optional(),
}
