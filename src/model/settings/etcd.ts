import { z } from 'zod'
import { flags } from './field-types.js'

export const etcdMinors = ['3.5', '3.6', '3.7'] as const
export type EtcdMinor = (typeof etcdMinors)[number]
export const defaultEtcdMinor: EtcdMinor = '3.6'

export const etcdSettings = {
  version: z
    .enum(etcdMinors)
    .meta({
      description: 'Minor version of etcd. It cannot be downgraded.',
      default: defaultEtcdMinor,
    })
    .optional(),
  extraArgs: flags('etcd').optional(),
  ownDisk: z
    .boolean()
    .meta({
      description:
        'Each member has a dedicated file system at /var/lib/etcd, and does not start without it.',
      default: false,
    })
    .optional(),
  allowEvenMembers: z
    .boolean()
    .meta({
      description:
        'Accepts an even number of members, which survives no more failures than one member less.',
      default: false,
    })
    .optional(),
}
