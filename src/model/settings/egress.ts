// The schema of `spec.registries`, `spec.proxy` and `spec.firewall` in the cluster file.

import { z } from 'zod'
import { localFile, password, port, text } from './field-types.js'

/** The key of `registries` whose mirrors and CAs apply to all others. */
export const anyRegistry = '*'

const registry = z.strictObject({
  mirrors: z
    .array(text('A URL, such as https://mirror.example.com.'))
    .meta({
      description:
        'Tried in this order before the registry. Each uses the credentials and the CAs of its own host.',
    })
    .optional(),
  fallback: z
    .boolean()
    .meta({
      description: 'Whether to pull from the registry itself if no mirror has the image.',
      default: true,
    })
    .optional(),
  caFile: localFile(
    'CA certificates in PEM format that are trusted for this host, besides those of the machine.',
  ).optional(),
  plainHttp: z.boolean().meta({ description: 'This host has no TLS.', default: false }).optional(),
  username: text(
    'User name for this host. Every pod can use the images that it can read.',
  ).optional(),
  password: password('Password or token of that user.').optional(),
})

export type Registry = z.infer<typeof registry>

const firewallPort = z.strictObject({
  port: z
    .union([port('A port.'), text('FIRST-LAST.').regex(/^\d+-\d+$/, 'a port, or FIRST-LAST')])
    .meta({ description: 'A port, or a range as FIRST-LAST.' }),
  protocol: z
    .enum(['tcp', 'udp'])
    .meta({ description: 'Protocol of the port.', default: 'tcp' })
    .optional(),
  from: z
    .array(text('An IPv4 address or a CIDR; 0.0.0.0/0 for everybody.'))
    .min(1)
    .meta({ description: 'Who may connect; absent = the machines and pods of the cluster.' })
    .optional(),
  roles: z
    .array(z.enum(['control-plane', 'etcd', 'worker', 'balancer']))
    .min(1)
    .meta({ description: 'Only on machines with one of these roles; absent = on all.' })
    .optional(),
})

export const egressSettings = {
  registries: z
    .record(
      z
        .string()
        .regex(
          /^(\*|[a-z0-9]([a-z0-9.-]*[a-z0-9])?(:\d{1,5})?)$/,
          'a host as in the name of an image, such as registry.example.com:5000',
        ),
      registry,
    )
    .meta({
      description:
        'Mirrors, credentials and CA certificates for image pulls, by HOST or HOST:PORT. "*" stands for all hosts.',
    })
    .optional(),
  proxy: z
    .strictObject({
      url: text('The proxy for HTTP and HTTPS, such as http://proxy.example.com:3128.'),
      username: text('User name for the proxy.').optional(),
      password: password('Password of that user.').optional(),
      noProxy: z
        .array(
          text('A host, a .domain, an address or a CIDR.').regex(
            /^(\*\.)?[\w.:/-]+$/,
            'one host, .domain, address or CIDR',
          ),
        )
        .meta({
          description:
            'Destinations that bypass the proxy (NO_PROXY), besides everything that belongs to the cluster.',
        })
        .optional(),
      apiServer: z
        .boolean()
        .meta({
          description:
            'The API servers use it too, for identity providers and webhooks outside the cluster.',
          default: false,
        })
        .optional(),
    })
    .meta({ description: 'An HTTP proxy for image pulls; absent = none.' })
    .optional(),
  firewall: z
    .strictObject({
      ports: z
        .array(firewallPort)
        .meta({ description: "Ports to open besides the cluster's own." }),
    })
    .meta({ description: 'For hosts that have a firewall. quorate closes no port.' })
    .optional(),
}
