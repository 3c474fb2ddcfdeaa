import type { MachineComponents } from './components/facts.js'
import type { NodeDnsFacts } from './dns-facts.js'
import type { EndpointNameFacts } from './endpoint-name.js'

/**
 * Facts that checks need in addition to `Observed`: observations from inside the cluster. Absent =
 * not requested, or no response. A feature declares further members in its observe.ts.
 */
export interface Live {
  /** Addresses behind the Service `kubernetes`, through which pods reach the API. */
  apiAddresses?: string[]
  /** PodDisruptionBudgets of kube-system. */
  budgets?: BudgetFacts[]
  certificates?: ServedCertificate[]
  certificateFiles?: CertificateFileFacts[]
  /** State of the scheduled backups, as each control plane sees it. */
  backups?: BackupFacts[]
  /** Slow disk writes of the etcd members. Omits members whose log could not be read. */
  etcdDisks?: EtcdDiskFacts[]
  /** Results of the probe pods. */
  probes?: ProbeResponse[]
  /** Why an admission policy rejects new probe pods. Queried only if a probe pod is missing. */
  probeRefusal?: string
  /** A NetworkPolicy in the namespace of the test pods. Queried only if a connection timed out. */
  testPolicy?: string
  /** The same in the namespace of CoreDNS. */
  dnsPolicy?: string
  /** The desired replica count of the CoreDNS Deployment. */
  dnsScale?: number
  nameServers?: NodeDnsFacts[]
  nodeServices?: NodeServices[]
  startup?: StartupFacts[]
  components?: MachineComponents[]
  /** Errors of dry-run creates, for example from a broken admission webhook. */
  blockedWrites?: string[]
  /** Aggregated APIs (APIServices) that are unavailable. */
  deadExtensions?: string[]
  unreadyAddons?: string[]
  /** RBAC permissions that a component needs but does not have. */
  missingPermissions?: string[]
  /** Objects of quorate or kubeadm that were deleted, as a whole or in part. */
  deletedObjects?: string[]
  /** Ids of the etcd members that respond, although the file does not name them. */
  otherMembers?: string[]
  /** The space that etcd's keys need without their history. Estimated only under NOSPACE. */
  etcdDataBytes?: number
  /** Results of connecting to the API from each node. */
  entries?: ApiRouteFacts[]
  endpointName?: EndpointNameFacts
  /** Some addresses of the MetalLB pool that are in use. */
  poolAddresses?: PoolAddress[]
}

/**
 * Whether a machine would survive a reboot. The lists are absent if the machine does not respond.
 */
export interface StartupFacts {
  machine: string
  /** What would fail at its next boot. */
  boot?: string[]
  /** Components whose running state differs from their files on disk. */
  stale?: string[]
  /** A finding in `boot` is about a unit, an image or a file that `apply` installs again. */
  lacksInstalledPart?: true
  /** A finding in `stale` is a static pod that does not run at all. */
  hasStoppedPod?: true
  /** The shell script that removes its stray manifests, if it has any. */
  manifestRepair?: string
  /** A shutdown would not wait for its pods. */
  isAbrupt?: true
  error?: string
}

/**
 * Tests of kube-proxy, a Service and DNS from a node. Each result is `ok`, `no-route` or what
 * failed. Absent if the machine does not respond.
 */
export interface NodeServices {
  node: string
  proxy?: string
  service?: string
  dns?: string
  error?: string
}

/** A file with a certificate on a machine. */
export interface CertificateFileFacts {
  machine: string
  path: string
  notAfterMs: number
  isAuthority: boolean
}

export interface EtcdDiskFacts {
  machine: string
  /** Number of writes in the last 10 minutes that took longer than a second. */
  slow: number
  longestMs: number
}

export interface BackupFacts {
  machine: string
  /** When backups were configured. Absent if the machine does not respond. */
  sinceMs?: number
  /** Time of the newest backup in the directory. */
  newestMs?: number
  /** When a backup was last restored as a test. Absent if never. */
  testRestoreMs?: number
  /** `ok`, or the reason why the last attempt failed. */
  outcome?: string
  /** Why the directory cannot take a backup now. */
  directoryFault?: BackupDirectoryFault
  /** The name of the newest backup, if neither it nor a later one is in the directory. */
  vanishedBackup?: string
}

export interface BackupDirectoryFault {
  reason: string
  /** A shell script that repairs it. */
  repair?: string
  /** The directory does not exist, and no known mount is missing. */
  isAbsent?: boolean
  /** A mount is missing that neither /etc/fstab nor a unit declares. */
  isUndeclared?: boolean
}

/** Results of several connections from a node to the API, on the same path as its own clients. */
export interface ApiRouteFacts {
  node: string
  /** 0 = the machine was not reachable. */
  tries: number
  failed: number
  /** API servers that responded, identified by their certificates. */
  servers: string[]
  /** Error of the first failed attempt. */
  error?: string
}

/** The address of a Service of type LoadBalancer that has a ready pod. */
export interface PoolAddress {
  /** namespace/name */
  service: string
  address: string
  /** The node that announces the address, as its speaker reports. */
  announcer: string
  /** The machine that sent an ARP request. Absent if the cluster has only the announcer. */
  askedFrom?: string
  responds?: boolean
}

export interface BudgetFacts {
  name: string
  matchLabels: Record<string, string>
}

/** The certificate that an API server presents to its clients. */
export interface ServedCertificate {
  machine: string
  notAfterMs: number
  /** Its CA expires at the same time, so renewing it would not extend its validity. */
  expiresWithCA: boolean
  /** DNS names and IP addresses for which it is valid. */
  names: string[]
}

/** Result of a connection from a probe pod to a target. */
export interface ProbeResponse {
  /** Node of the probe pod. */
  node: string
  targetKind: 'name' | 'pod' | 'service'
  /** "kubernetes.default", "w-2 (10.244.4.3)", "probe.quorate-system". */
  target: string
  ok: boolean
  /** The response or the error. */
  detail: string
  /** The test could not be started on the pod's machine. */
  isUntested?: true
}
