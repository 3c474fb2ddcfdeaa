// Schemas for records: the JSON files that quorate stores between runs, such as the last applied
// `Cluster`. The user's cluster file has its own schema, in v1alpha1.ts.

import { z } from 'zod'
import {
  type BackupSettings,
  type BalancedApiAddress,
  balancerKinds,
  type Cluster,
  type ExternalEtcd,
  type ExtraArgs,
  type HostedControlPlane,
  type HostedService,
  labSystems,
  type MachineSpec,
  type NetworkPlugin,
  roles,
  type SshAccess,
  timingNames,
} from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import type { HeldVersions } from '../model/settings/component-versions.js'
import type { EtcdMinor } from '../model/settings/etcd.js'
import { sections } from '../model/settings/sections.js'

/** Requires a schema for each field, so that the compiler finds a missing one. */
type Fields<T> = { [K in keyof Required<T>]: z.ZodType<T[K]> }

/**
 * The schema of a record that quorate stores and reads again, perhaps years later or with another
 * version. It is strict, because a version that ignored the fields of a newer one would revert
 * them. A field that earlier versions did not write is optional or has a default.
 */
export const record = <T extends object>(fields: Fields<T>): z.ZodType<T> =>
  z.strictObject(fields) as unknown as z.ZodType<T>

/**
 * Parses and validates a stored JSON record. `file` is for messages. `migrate` converts the content
 * of earlier versions. Throws saved-record-damaged and saved-record-too-new.
 */
export const parseRecord = <T>(
  schema: z.ZodType<T>,
  text: string,
  file: string,
  machine?: string,
  migrate = (content: unknown): unknown => content,
): T => {
  const context = machine === undefined ? {} : { machine }
  let content: unknown
  try {
    content = migrate(JSON.parse(text))
  } catch (cause) {
    throw problemError(
      'saved-record-damaged',
      { file, reason: (cause as Error).message },
      { ...context, cause },
    )
  }

  const { data, error } = schema.safeParse(content)
  if (!error) return data

  const [firstIssue] = error.issues
  const reason = [firstIssue?.path.join('.'), firstIssue?.message].filter(Boolean).join(': ')
  throw problemError('saved-record-too-new', { file, reason }, { ...context, cause: error })
}

const text = z.string()
const texts = z.array(text)
const number = z.number()

const ssh = record<SshAccess>({
  address: text.optional(),
  user: text.optional(),
  port: number.optional(),
  identityFile: text.optional(),
  knownHostsFile: text.optional(),
  jump: text.optional(),
})

export const machineRecord = record<MachineSpec>({
  name: text,
  address: text,
  hostName: text.optional(),
  ...sections.machine,
  roles: z.array(z.enum(roles)),
  ssh: ssh.optional(),
  etcdService: z.literal(true).optional(),
})

type Plugin<Kind> = Extract<NetworkPlugin, { kind: Kind }>

const plugin = z.union([
  record<Plugin<'routed'>>({ kind: z.literal('routed') }),
  record<Plugin<'none'>>({ kind: z.literal('none') }),
  record<Plugin<'manifest'>>({ kind: z.literal('manifest'), path: text, text }),
])

const additionalEndpoint = record<BalancedApiAddress>({
  address: text,
  port: number,
  virtualRouterId: number,
})

type Service<Type> = Extract<HostedService, { type: Type }>

const hosted = record<HostedControlPlane>({
  host: z.lazy(() => clusterRecord),
  hostFile: text,
  replicas: number,
  service: z.union([
    record<Service<'NodePort'>>({ type: z.literal('NodePort'), port: number }),
    record<Service<'LoadBalancer'>>({ type: z.literal('LoadBalancer'), address: text }),
  ]),
})

const flags = z.record(text, text).optional()

export const clusterRecord: z.ZodType<Cluster> = record<
  Omit<Cluster, 'observed' | 'foreignVirtualIp'>
>({
  name: text,
  kubernetesVersion: text,
  versionByDefault: z.literal(true).optional(),
  heldVersions: record<HeldVersions>({
    containerd: text.optional(),
    runc: text.optional(),
    etcd: text.optional(),
    coredns: text.optional(),
    unpinnedKubernetes: texts.optional(),
  }).optional(),
  endpoint: record<Cluster['endpoint']>({
    address: text,
    port: number,
    also: z.array(additionalEndpoint).optional(),
    ...sections.endpoint,
  }),
  balancer: z.enum(balancerKinds),
  timing: z.enum(timingNames),
  network: record<Cluster['network']>({
    podSubnet: text,
    serviceSubnet: text,
    machineSubnet: text,
    dnsDomain: text,
    plugin,
    ...sections.network,
  }),
  virtualRouterId: number,
  etcd: record<Cluster['etcd']>({
    external: record<ExternalEtcd>({
      endpoints: texts,
      caFile: text,
      certFile: text,
      keyFile: text,
      prefix: text.optional(),
    }).optional(),
    usedFrom: z.enum(['stacked', 'external-etcd']).optional(),
    ...sections.etcd,
    // Also that of a later release, so that its clusters can be read. No bundle exists for them.
    version: (text.regex(/^\d+\.\d+$/) as z.ZodType<EtcdMinor>).optional(),
  }),
  dns: record<Cluster['dns']>({ replicas: number, ...sections.dns }),
  ...sections.spec,
  backup: z
    .union([
      record<BackupSettings>({
        folder: text,
        everyHours: number,
        keep: number,
        recipients: texts,
        credentialsFile: text.optional(),
      }),
      z.literal(false),
    ])
    .optional(),
  extraArgs: record<ExtraArgs>({
    apiServer: flags,
    controllerManager: flags,
    scheduler: flags,
  }).optional(),
  lab: record<NonNullable<Cluster['lab']>>({ os: z.enum(labSystems) }).optional(),
  machines: z.array(machineRecord),
  hosted: hosted.optional(),
  controlPlane: record<NonNullable<Cluster['controlPlane']>>(sections.controlPlane).optional(),
  localFiles: z.record(text, text).optional(),
})
