import { z } from 'zod'
import { flags, scalar, text, upstreamConfig } from './field-types.js'

const kubelet = z.strictObject({
  config: upstreamConfig(
    'Fields of KubeletConfiguration. They are merged with those that quorate sets.',
  ).optional(),
  extraArgs: flags('the kubelet').optional(),
})

const enabled = (description: string): z.ZodOptional<z.ZodBoolean> =>
  z.boolean().meta({ description, default: true }).optional()

export const nodeSettings = {
  kubelet: kubelet.meta({ description: 'Settings of every kubelet.' }).optional(),
  kubeProxy: z
    .strictObject({
      enabled: enabled(
        'false = kube-proxy is not installed, because your network plugin provides Services.',
      ),
      config: upstreamConfig(
        'Fields of KubeProxyConfiguration. They are merged with those that quorate sets. mode is nftables, iptables or ipvs.',
      ).optional(),
    })
    .meta({ description: 'kube-proxy, which provides Services on every node.' })
    .optional(),
  cloudProvider: z
    .enum(['external'])
    .meta({
      description:
        'external = new nodes wait for a cloud controller manager, which you install; absent = no cloud.',
    })
    .optional(),
}

export const machineNodeSettings = {
  labels: z
    .record(z.string(), scalar)
    .meta({ description: 'Node labels, name: value.' })
    .optional(),
  taints: z
    .array(text('KEY=VALUE:EFFECT or KEY:EFFECT.'))
    .meta({ description: 'Node taints, in the syntax of kubectl taint.' })
    .optional(),
  kubelet: kubelet
    .meta({ description: 'Kubelet settings for this machine. They are merged with spec.kubelet.' })
    .optional(),
}

/** The CoreDNS forward plugin accepts at most 15 upstreams. */
const nameServers = z.array(text('ADDRESS or ADDRESS:PORT.')).min(1).max(15)

const resourceList = (description: string): z.ZodOptional<z.ZodRecord<z.ZodString, z.ZodString>> =>
  z
    .record(
      z.string().regex(/^(cpu|memory|ephemeral-storage)$/, 'cpu, memory or ephemeral-storage'),
      scalar,
    )
    .meta({ description })
    .optional()

export const dnsSettings = {
  enabled: enabled('false = CoreDNS is not installed, because you run another cluster DNS.'),
  stubDomains: z
    .record(z.string(), nameServers)
    .meta({ description: 'Name servers for specific domains, domain: [addresses].' })
    .optional(),
  upstreams: nameServers
    .meta({ description: 'Name servers for all other names; absent = those of the machine.' })
    .optional(),
  resources: z
    .strictObject({
      requests: resourceList('Resource requests of each pod.'),
      limits: resourceList('Resource limits of each pod.'),
    })
    .meta({
      description:
        'Resources of CoreDNS. They replace the requests of 100m and 70Mi, and the limit of 170Mi.',
    })
    .optional(),
}
