import { z } from 'zod'

export const defaultMtu = 1500

export const podNetworkSettings = {
  encapsulation: z
    .enum(['none', 'vxlan'])
    .meta({
      description:
        'How the routed plugin sends pod traffic between nodes: none = as it is, which needs one link that accepts any source address; vxlan = inside UDP packets to port 4789, as most clouds require.',
      default: 'none',
    })
    .optional(),
  mtu: z
    .int()
    .min(1200)
    .max(9216)
    .meta({
      description:
        'The largest packet that passes between all nodes, in bytes. With the routed plugin, new pods get this MTU, less 50 with vxlan.',
      default: defaultMtu,
    })
    .optional(),
}
