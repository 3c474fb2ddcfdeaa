import { z } from 'zod'
import { defaultNodePortRange } from '../node-ports.js'
import { text } from './field-types.js'

export const networkSettings = {
  nodePortRange: text('Ports that Services of type NodePort can use on every node, FIRST-LAST.', {
    default: defaultNodePortRange,
  }).optional(),
}

export const loadBalancerSettings = {
  loadBalancer: z
    .strictObject({
      addressPool: z.array(text('A CIDR, or FIRST-LAST.')).min(1).meta({
        description: 'Addresses for Services of type LoadBalancer, not used by any machine.',
      }),
    })
    .meta({ description: 'Installs MetalLB; absent = not installed.' })
    .optional(),
}
