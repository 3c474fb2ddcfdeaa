import type { Timing } from './timing.js'

/**
 * What starts a program: a systemd service by its full name, or kubelet from a manifest. Neither =
 * something else, or unknown.
 */
export interface StartedBy {
  unit?: string
  manifest?: string
}

/** Paths on the machine. */
export interface TlsFiles {
  ca: string
  cert: string
  key: string
}

export interface ObservedProxy extends StartedBy {
  kind: 'haproxy' | 'nginx'
  config: string
  /** haproxy's stats socket, if it has one. */
  socket?: string
  /**
   * The backend of the API servers, and the machine of each of its servers by the server's name.
   */
  backend?: { name: string; servers: Record<string, string> }
  /** The kind of its check of the API servers, as `doctor` reads it. Absent = it has none. */
  check?: 'connect' | 'hello' | 'handshake' | 'http' | 'custom'
}

/** Where the programs of a machine are. A program that the machine does not have is absent. */
export interface ObservedMachine {
  /** Why quorate could not log in. Such a machine has its roles and no further facts. */
  noLogin?: string
  /** The interface with its address. */
  interface?: string
  apiServer?: StartedBy & { port: number; etcdTls?: TlsFiles }
  controllerManager?: StartedBy
  scheduler?: StartedBy
  kubelet?: StartedBy
  etcd?: StartedBy & { name: string; clientUrl: string; peerUrl: string; dataDir: string }
  proxy?: ObservedProxy
  keepalived?: StartedBy & { config: string }
  /** What else a fault of this machine would disturb: "keepalived also holds 192.0.2.20". */
  otherTraffic?: string
  /**
   * A program that reacts to failures on this machine in ways that quorate cannot predict:
   * "Pacemaker".
   */
  resourceManager?: string
}

/** A finding of `quorate doctor`, as far as a report needs it. */
export interface ObservedFinding {
  rule: string
  severity: 'error' | 'warning'
  host?: string
  at?: { file: string; line: number }
  message: string
  consequence: string
  /** The program would not start again with its files. */
  cannotStart?: true
  /** The faults of a drill that show it. */
  faults: string[]
  /** The longest outage by fault; null = until repaired. */
  outageMs?: Record<string, number | null>
}

/**
 * How a cluster that quorate did not build differs from its own. In such a `Cluster`, `balancer` is
 * `external` unless keepalived holds the endpoint in front of haproxy or nginx, the network plugin
 * is `none`, and `kubernetesVersion` may be one that quorate does not install.
 */
export interface Observation {
  /** When it was surveyed. */
  at: string
  /** The hosts that the user named. */
  named: string[]
  /** From its configuration, and the defaults of its programs. `getTiming` returns it. */
  timing: Timing
  /** By name, for every machine of the cluster. */
  machines: Record<string, ObservedMachine>
  findings: ObservedFinding[]
}
