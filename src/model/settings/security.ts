import { z } from 'zod'

export const securitySettings = {
  security: z
    .strictObject({
      profile: z
        .enum(['none', 'hardened'])
        .meta({
          description:
            'hardened: an audit log, the Pod Security level baseline, and settings of the CIS benchmark. A cluster keeps it until this is none.',
          default: 'none',
        })
        .optional(),
      encryptSecrets: z
        .boolean()
        .meta({
          description:
            'Whether quorate encrypts Secrets in etcd; false decrypts them. Absent = yes, except with your own encryption-provider-config, a hosted control plane or an external etcd.',
        })
        .optional(),
    })
    .meta({ description: 'Security hardening of the cluster.' })
    .optional(),
}
