import type { z } from 'zod'
import { componentVersionSettings } from './component-versions.js'
import { controlPlaneSettings } from './control-plane.js'
import { egressSettings } from './egress.js'
import { etcdSettings } from './etcd.js'
import { endpointIpv6Settings, machineIpv6Settings, networkIpv6Settings } from './ipv6.js'
import { keepSettings, machineKeepSettings } from './keep.js'
import { machineSettings } from './machine.js'
import { endpointNameSettings, zoneSubnetSettings } from './names.js'
import { dnsSettings, machineNodeSettings, nodeSettings } from './nodes.js'
import { featureSettings } from './of-features.js'
import { podNetworkSettings } from './pod-network.js'
import { rolloutSettings } from './rollout.js'
import { securitySettings } from './security.js'
import { loadBalancerSettings, networkSettings } from './services.js'

/**
 * The optional fields that have the same shape in the cluster file, in `Cluster` and in the stored
 * record, grouped by their parent mapping. Adding a field here is enough: its schema provides the
 * type, validation, record, YAML and reference page. Defaults are not filled in, so the code that
 * reads a field must apply its default.
 */
export const sections = {
  spec: {
    ...loadBalancerSettings,
    ...securitySettings,
    ...egressSettings,
    ...nodeSettings,
    ...componentVersionSettings,
    ...rolloutSettings,
    ...featureSettings,
    ...keepSettings,
  },
  endpoint: {
    ...endpointIpv6Settings,
    ...endpointNameSettings,
  },
  network: {
    ...networkSettings,
    ...networkIpv6Settings,
    ...zoneSubnetSettings,
    ...podNetworkSettings,
  },
  controlPlane: {
    ...controlPlaneSettings,
  },
  etcd: {
    ...etcdSettings,
  },
  dns: {
    ...dnsSettings,
  },
  machine: {
    ...machineIpv6Settings,
    ...machineSettings,
    ...machineNodeSettings,
    ...machineKeepSettings,
  },
} satisfies Record<string, Record<string, z.ZodOptional>>

export type Section = keyof typeof sections

export type Settings<Name extends Section> = {
  [Field in keyof (typeof sections)[Name]]?: NonNullable<z.infer<(typeof sections)[Name][Field]>>
}
