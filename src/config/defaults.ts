import { defaultNodePortRange } from '../model/node-ports.js'

/** All defaults of the cluster file. Defaults that depend on other fields are in convert.ts. */
export const defaults = {
  kubernetesVersion: 'v1.37.4',
  endpointPort: 6443,
  balancer: 'haproxy-keepalived',
  timing: 'fast',
  /** With `fast`, a mild overload already costs the controllers their leases (bench/overload.ts). */
  hostTiming: 'standard',
  podSubnet: '10.244.0.0/16',
  serviceSubnet: '10.96.0.0/16',
  dnsDomain: 'cluster.local',
  plugin: 'routed',
  dnsReplicas: 2,
  nodePortRange: defaultNodePortRange,
  hostedReplicas: 3,
  hostedNodePort: 30_443,
  backupFolder: '/var/backups/quorate',
  backupHours: 6,
  backupsKept: 28,
  backupsKeptInDefaultFolder: 8,
  labSystem: 'debian-12',
} as const
