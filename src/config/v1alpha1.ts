// The cluster file's schema (its "wire" format). `default` values here are only documentation:
// convert.ts applies them. `sections` adds the fields declared in model/settings and by features.

import { z } from 'zod'
import { inputLimits } from '../base/input-limits.js'
import { balancerKinds, labSystems, roles, type TimingName, timingNames } from '../model/cluster.js'
import { jumpPattern } from '../model/login.js'
import {
  address,
  flags,
  localPath,
  port,
  prefixedVersions,
  text,
} from '../model/settings/field-types.js'
import { sections } from '../model/settings/sections.js'
import { defaults } from './defaults.js'

const cidr = (description: string, value?: string) =>
  text(description, {
    pattern: '^[0-9.]+/[0-9]+$',
    ...(value === undefined ? {} : { default: value }),
  })

const ssh = (description: string) =>
  z
    .strictObject({
      user: text(
        'User for the login: root, or a user with passwordless sudo; absent = the default of your ssh client.',
      ).optional(),
      port: port('Port of the SSH server; absent = the default of your ssh client.').optional(),
      identityFile: localPath(
        'Private key file, relative to this file; absent = the keys of ssh_config and the agent.',
      ).optional(),
      knownHostsFile: localPath(
        'File with trusted host keys, relative to this file; absent = your known_hosts.',
      ).optional(),
      jump: z
        .string()
        .regex(jumpPattern, 'USER@HOST, with :PORT if it is not 22')
        .meta({
          description:
            'Jump host (bastion), as for `ssh -J`; absent = the default of your ssh client.',
        })
        .optional(),
    })
    .meta({ description })

const machineSsh = z
  .strictObject({
    address: z
      .string()
      .regex(
        /^[A-Za-z0-9_][A-Za-z0-9._:-]*$/,
        'an address, a host name or an alias of ssh_config, without user and spaces',
      )
      .refine(
        (value) => value.split(':').length !== 2,
        'an address without a port, which belongs in ssh.port',
      )
      .meta({
        description:
          'Address, host name or alias of ssh_config to which ssh connects; absent = the address of the machine.',
      })
      .optional(),
    ...ssh('').shape,
  })
  .meta({ description: 'How to reach this machine over SSH; what is absent comes from spec.ssh.' })

const machine = z
  .strictObject({
    name: text(
      'Host name, and name of the Kubernetes node and the etcd member. Lower case letters, digits, hyphens and dots.',
    ),
    address: text(
      'IPv4 address at which SSH, etcd peers and the API server are reached, or a DNS name, which is resolved once.',
    ),
    ...sections.machine,
    roles: z.array(z.enum(roles)).min(1).meta({
      description:
        'Roles of the machine. control-plane and etcd on the same machines = stacked etcd, on different machines = etcd on separate machines.',
    }),
    ssh: machineSsh.optional(),
  })
  .meta({ description: 'One machine.' })

const network = z
  .strictObject({
    podSubnet: cidr(
      'Addresses of pods; every node gets a /24 of it.',
      defaults.podSubnet,
    ).optional(),
    serviceSubnet: cidr('Addresses of Services.', defaults.serviceSubnet).optional(),
    machineSubnet: cidr(
      'Subnet of the machines and of the virtual IP; absent = the /24 around the machines.',
    ).optional(),
    dnsDomain: text('DNS domain of Services.', { default: defaults.dnsDomain }).optional(),
    ...sections.network,
    plugin: z
      .union([
        z.enum(['routed', 'none']),
        z
          .strictObject({
            manifest: localPath(
              'Manifest file of a network plugin, relative to this file. quorate applies it unchanged.',
            ),
          })
          .meta({ description: 'Your own network plugin.' }),
      ])
      .meta({
        description:
          'How pods of different nodes reach each other: routed = built in, with static routes; none = you install one, for example with spec.addons.charts as in examples/calico.yaml.',
        default: defaults.plugin,
      })
      .optional(),
  })
  .meta({ description: 'Subnets and the pod network.' })

const externalEtcd = z
  .strictObject({
    endpoints: z
      .array(text('Client address, https://HOST:2379.'))
      .min(1)
      .meta({ description: 'Client addresses of all members.' }),
    caFile: localPath('CA certificate of etcd, relative to this file.'),
    certFile: localPath('Client certificate, relative to this file.'),
    keyFile: localPath('Key of the client certificate, relative to this file.'),
    prefix: text(
      'Key prefix of this cluster, so that several clusters can share one etcd.',
    ).optional(),
  })
  .meta({ description: 'An etcd cluster that you operate. Then no machine has the role etcd.' })

const hosted = z
  .strictObject({
    cluster: localPath(
      'File of the cluster whose nodes run the control plane, relative to this file.',
    ),
    replicas: z
      .int()
      .min(1)
      .max(9)
      .meta({
        description: 'Number of pods for each component, each on a different node.',
        default: defaults.hostedReplicas,
      })
      .optional(),
    service: z
      .strictObject({
        type: z
          .enum(['NodePort', 'LoadBalancer'])
          .meta({
            description:
              'NodePort = a port on every node of the host cluster; LoadBalancer = an address from its pool.',
            default: 'NodePort',
          })
          .optional(),
        port: port(
          'Port on every node of the host cluster, for NodePort.',
          defaults.hostedNodePort,
        ).optional(),
        address: address('Address of the pool of the host cluster, for LoadBalancer.').optional(),
      })
      .meta({
        description: 'Service in the host cluster through which clients reach the API servers.',
      })
      .optional(),
  })
  .meta({
    description:
      'Runs the control plane as pods in another cluster. Then no machine has the role control-plane.',
  })

const extraArgs = z
  .strictObject({
    apiServer: flags('kube-apiserver').optional(),
    controllerManager: flags('kube-controller-manager').optional(),
    scheduler: flags('kube-scheduler').optional(),
  })
  .meta({ description: 'Your own flags for the control plane, by component.' })

const routerId = (description: string) => z.int().min(1).max(255).meta({ description }).optional()

const backupSettings = z.strictObject({
  folder: z
    .string()
    .regex(
      /^(\/|s3:\/\/[a-z0-9])[A-Za-z0-9._/-]+$/,
      'an absolute path or s3://BUCKET/DIR, of letters, digits and ._-/',
    )
    .meta({
      description:
        'Directory on every control plane, preferably a network mount, or s3://BUCKET/DIR. quorate creates only the default directory.',
      default: defaults.backupFolder,
    })
    .optional(),
  credentialsFile: localPath(
    'For s3://: file on this computer in the format of ~/.aws/credentials, with the section default and mode 0600. It can also set region, endpoint_url and ca_bundle.',
  ).optional(),
  everyHours: z
    .int()
    .min(1)
    .max(168)
    .meta({ description: 'Hours between two backups.', default: defaults.backupHours })
    .optional(),
  keep: z
    .int()
    .min(1)
    .max(10_000)
    .meta({
      description: `Number of backups to keep; default: ${defaults.backupsKeptInDefaultFolder} in the default directory, and ${defaults.backupsKept} in another.`,
    })
    .optional(),
  recipients: z
    .array(
      z
        .string()
        .regex(/^age1[0-9a-z]+$/, 'a public key that begins with age1')
        .meta({ description: 'A public key that begins with age1.' }),
    )
    .meta({
      description:
        'Public keys. Their secret keys decrypt the backups, as does the key of the cluster.',
    })
    .optional(),
})

const additionalEndpoint = z.union([
  address('An address with the port of the endpoint.'),
  z
    .strictObject({
      address: address('The virtual IP, or the address of your own balancer.'),
      port: port('Port of the API at this address; absent = the port of the endpoint.').optional(),
      virtualRouterId: routerId(
        'VRRP router ID of this address; absent = derived from name and address.',
      ),
    })
    .meta({ description: 'An address with its own port or VRRP router ID.' }),
])

const spec = z
  .strictObject({
    kubernetesVersion: text(
      'Kubernetes version: any patch of a supported minor version. Without it, a running cluster keeps its version.',
      {
        default: defaults.kubernetesVersion,
      },
    )
      .register(prefixedVersions)
      .optional(),
    endpoint: z
      .strictObject({
        address: address(
          'The virtual IP, or the address of your own balancer; absent = the endpoint has only a name.',
        ).optional(),
        port: port('Port of the API at this address.', defaults.endpointPort).optional(),
        also: z
          .array(additionalEndpoint)
          .min(1)
          .meta({
            description:
              'Additional addresses of the API, while clients move from one address to another.',
          })
          .optional(),
        ...sections.endpoint,
      })
      .meta({
        description:
          "Address of the API for all clients: a free address as the virtual IP, that of your own load balancer with balancer: external, or a control plane's with balancer: node-local.",
      }),
    balancer: z
      .enum(balancerKinds)
      .meta({
        description:
          'Load balancer in front of the API servers; external = your own, such as kube-vip; node-local = no virtual IP.',
        default: defaults.balancer,
      })
      .optional(),
    timing: z
      .enum(timingNames as readonly [TimingName, ...TimingName[]])
      .meta({
        description:
          'Profile for all detection times: fast = machines in one room (new labs), standard = in one city (new clusters on hosts), wide-area = further apart; absent = a cluster keeps its own.',
      })
      .optional(),
    network: network.optional(),
    virtualRouterId: routerId(
      'VRRP router ID for keepalived, unique on the network segment; absent = derived from name and endpoint.',
    ),
    etcd: z
      .strictObject({ external: externalEtcd.optional(), ...sections.etcd })
      .meta({ description: 'Settings of etcd, or your own etcd cluster.' })
      .optional(),
    controlPlane: z
      .strictObject({
        extraArgs: extraArgs.optional(),
        hosted: hosted.optional(),
        ...sections.controlPlane,
      })
      .meta({ description: 'Flags and location of the control plane.' })
      .optional(),
    dns: z
      .strictObject({
        replicas: z
          .int()
          .min(1)
          .max(100)
          .meta({
            description: 'Number of CoreDNS pods, spread over nodes and zones.',
            default: defaults.dnsReplicas,
          })
          .optional(),
        ...sections.dns,
      })
      .meta({ description: 'Cluster DNS.' })
      .optional(),
    ...sections.spec,
    backup: z
      .union([backupSettings, z.literal(false)])
      .meta({
        description:
          'Regular backups by the control planes, which are on by default. false switches them off.',
      })
      .optional(),
    lab: z
      .strictObject({
        os: z
          .enum(labSystems)
          .meta({
            description: 'Operating system of new machines. Existing machines keep theirs.',
            default: defaults.labSystem,
          })
          .optional(),
      })
      .meta({
        description:
          'Machines that quorate up creates on this computer. No effect on existing hosts.',
      })
      .optional(),
    ssh: ssh(
      'How to reach all machines over SSH; absent = quorate creates the machines on this computer.',
    ).optional(),
    machines: z
      .array(machine)
      .min(1)
      .max(inputLimits.machines)
      .meta({ description: 'All machines.' }),
  })
  .meta({ description: 'The cluster.' })

/** Schema of the cluster file, version v1alpha1: strict, without defaults and transformations. */
export const wireSchema = z
  .strictObject({
    apiVersion: z
      .literal('quorate.dev/v1alpha1')
      .meta({ description: 'Version of this file format.' }),
    kind: z.literal('Cluster').meta({ description: 'Always Cluster.' }),
    metadata: z
      .strictObject({ name: text('Name of the cluster. Lower case letters, digits and hyphens.') })
      .meta({ description: 'Identity of the cluster.' }),
    spec,
  })
  .meta({ title: 'quorate cluster', description: 'A highly available Kubernetes cluster.' })

/** A cluster file in its wire format: as the user wrote it, without defaults. */
export type Wire = z.infer<typeof wireSchema>
export type WireMachine = Wire['spec']['machines'][number]
export type WireSsh = NonNullable<WireMachine['ssh']>
