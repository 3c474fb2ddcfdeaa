import { z } from 'zod'

export const securitySettings = {
  security: z
    .strictObject({
      profile: z
        .enum(['none', 'hardened'])
        .meta({
          description:
            'hardened: encrypted Secrets, an audit log, the Pod Security level baseline, and settings of the CIS benchmark.',
          default: 'none',
        })
        .optional(),
    })
    .meta({ description: 'Security hardening of the cluster.' })
    .optional(),
}
