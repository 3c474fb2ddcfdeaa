// The current state ("facts") of a cluster's machines and components. src/observe collects it, and
// the health checks evaluate it.

/** Current state of one machine, collected in one round trip. Absent = unreachable. */
export interface MachineFacts {
  machine: string
  /** Milliseconds since the epoch, on this computer's clock. */
  observedAtMs: number
  reachable: boolean
  /** Why the machine was unreachable. */
  error?: string
  /** The hint, if starting the machine may not help: for example, if it refuses the login. */
  repair?: string
  hostname: string
  kernel: string
  /** Architecture with Go's name: amd64, arm64. Undefined if the machine is unreachable. */
  processor?: string
  os: string
  cpus: number
  /** Type of container, if the machine is one, in systemd's spelling: systemd-nspawn, lxc. */
  container?: string
  /**
   * File with the name servers of the network, if /etc/resolv.conf refers to a local resolver
   * (systemd-resolved).
   */
  resolvConf?: string
  /** The distribution family. Absent means Debian's packages and paths. */
  family?: 'rhel'
  memoryBytes: number
  /** Free bytes on the file system of /var/lib. */
  diskFreeBytes: number
  /** The same for /var/lib/etcd, if it is a separate disk. */
  etcdDiskFreeBytes?: number
  /**
   * The machine's clock minus this computer's, in milliseconds. Only the part that is certain,
   * because a response takes time.
   */
  clockSkewMs: number
  /** IPv4 addresses with prefix length, per interface: {"host0": ["10.99.0.21/24"]}. */
  addresses: Record<string, string[]>
  /** sha256 in hex of every managed file that exists. */
  files: Record<string, string>
  /** Configuration files that quorate wrote. Other tools may write files at the same paths. */
  written: string[]
  /** systemd ActiveState by unit name: active, inactive, failed, activating. */
  units: Record<string, string>
  /** systemd units whose binary was replaced after they started. Undefined = none. */
  outdated?: string[]
  /**
   * Units of kubelet, etcd and load balancers that do not start at boot, or do not exist. Undefined
   * = none.
   */
  disabled?: string[]
  /** Versions of installed binaries by name: {"kubelet": "v1.36.3"}. */
  versions: Record<string, string>
}

export interface EtcdMemberFacts {
  /** Hex, in the format of etcdctl. */
  id: string
  name: string
  peerUrls: string[]
  clientUrls: string[]
  isLearner: boolean
}

export interface EtcdFacts {
  machine: string
  endpoint: string
  reachable: boolean
  error?: string
  memberId?: string
  clusterId?: string
  leaderId?: string
  raftTerm?: number
  raftIndex?: number
  revision?: number
  version?: string
  dbSizeBytes?: number
  dbSizeInUseBytes?: number
  /** Space quota of the store. Absent if the server does not report it. */
  dbQuotaBytes?: number
  isLearner?: boolean
  errors?: string[]
  alarms?: { memberId: string; alarm: string }[]
  members?: EtcdMemberFacts[]
  /** HashKV at `hashRevision`, hex. */
  hash?: string
  hashRevision?: number
  compactRevision?: number
}

export interface ApiServerFacts {
  machine: string
  endpoint: string
  ready: boolean
  /** Names of failed /readyz checks, or the connection error. */
  failed: string[]
  /** The server's own error for the first of these checks. */
  reason?: string
  version?: string
  latencyMs?: number
}

export interface BackendFacts {
  backend: string
  server: string
  /** In haproxy's notation: UP, DOWN, MAINT, "no check". */
  status: string
  checkStatus: string
  /** The HTTP status of the last health check, if it got one. */
  checkCode?: number
  /** haproxy's words for the result of that check, such as "Connection refused". */
  checkMessage?: string
}

/** A manual constraint in the virtual IP manager, such as a standby or a ban in Pacemaker. */
export interface Restriction {
  /** A description of the constraint. */
  what: string
  /** The command that lifts it. */
  undo: string
  /** Whether it keeps the balancer from taking over. */
  blocks: boolean
}

/** One balancer's view of the quorum, in clusters where a majority assigns the virtual IP. */
export interface VoteFacts {
  /** Whether it is part of a majority. */
  quorate: boolean
  /** Why the other fields could not be read. */
  error?: string
  /** The balancers that it is connected with, including itself. */
  seen?: string[]
  /** The balancers of its running configuration. */
  members?: string[]
  /** The number of votes from which it calculates the majority. */
  expected?: number
}

export interface BalancerFacts {
  machine: string
  /** False = the machine was unreachable, so `running` means nothing. Absent = reachable. */
  reachable?: boolean
  running: boolean
  error?: string
  backends: BackendFacts[]
  /**
   * `ready`, or the reason why it cannot take over the virtual IP. Absent if unknown, and without a
   * virtual IP.
   */
  standby?: string
  /**
   * MASTER, BACKUP, FAULT or STOP, as keepalived names them. Absent if unknown, and without
   * keepalived.
   */
  vrrpState?: string
  /** These three are set only if known, and only if a majority assigns the virtual IP. */
  vote?: VoteFacts
  restrictions?: Restriction[]
  encrypted?: boolean
  /** sha256 of the proxy's configuration, hex. */
  configSum?: string
}

export interface LeaseFacts {
  name: string
  holder: string
  renewAgeMs: number
  durationMs: number
  transitions: number
}

export interface NodeFacts {
  name: string
  ready: boolean
  reason: string
  zone?: string
  podCidr?: string
  /** With dual stack. */
  ipv6PodCidr?: string
  kubeletVersion: string
  internalIp?: string
  /** The cloud provider's ID of the machine. */
  providerId?: string
  unschedulable: boolean
  /** The user has set a NoExecute taint, so only pods that tolerate it run here. */
  reserved?: true
  /** Keys of the taints that block pods, except the temporary ones of Kubernetes and quorate. */
  taints?: string[]
  /** It has the taint node.kubernetes.io/out-of-service. */
  fenced?: true
  /**
   * Active node conditions: DiskPressure, MemoryPressure, PIDPressure,
   * NetworkUnavailable.
   */
  pressure?: string[]
  /** The messages of these conditions, by type. */
  pressureMessages?: Record<string, string>
}

export interface PodFacts {
  namespace: string
  name: string
  node?: string
  ready: boolean
  phase: string
  reason?: string
  ip?: string
  /** With dual stack. */
  ipv6?: string
  restarts: number
  /** References of its container images. */
  images: string[]
  labels: Record<string, string>
}

/**
 * Everything observed at one time. Every part may be missing, because a cluster is also observed
 * when half of it is down.
 */
export interface Observed {
  v: 1
  cluster: string
  at: string
  machines: MachineFacts[]
  etcd: EtcdFacts[]
  apiServers: ApiServerFacts[]
  balancers: BalancerFacts[]
  /** Machines that have the virtual IP now. */
  virtualIpHolders: string[]
  /** The same for each additional address in `endpoint.also`. */
  otherHolders?: Record<string, string[]>
  /** Result of /readyz through the endpoint. */
  endpoint?: { ready: boolean; error?: string; latencyMs?: number }
  leases: LeaseFacts[]
  nodes: NodeFacts[]
  pods: PodFacts[]
  /**
   * The fields above that could not be observed, with the reason. An empty list in such a field
   * means unknown, not none.
   */
  unseen?: Record<string, string>
}
