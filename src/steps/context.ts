import type { EtcdClient } from '../client/etcd.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { HostedSecrets } from '../features/hosted/render/names.js'
import type { Fleet } from '../machine/fleet.js'
import type { Machine } from '../machine/machine.js'
import type { Cluster } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import type { MachineFacts } from '../model/observed.js'
import type { Timing } from '../model/timing.js'
import type { ManagedFile } from '../render/machine-files.js'

/** The host cluster of a hosted control plane. */
export interface HostAccess {
  cluster: Cluster
  fleet: Fleet
  /** Whether it was created from this computer, so that its keys are available. */
  known: boolean
  /**
   * Returns a client for the first of its API servers that is ready. Undefined if there is none
   * within the deadline.
   */
  api(deadlineMs: number): Promise<KubernetesClient | undefined>
}

export interface Adopted {
  /**
   * By machine, the digests of its owner's files, by path. Undefined for a machine that did not
   * respond.
   */
  machines: ReadonlyMap<string, Readonly<Record<string, string>> | undefined>
  /** The objects that quorate declares, as the owner had them. */
  objects: readonly KubernetesObject[]
}

/**
 * Everything that a step can use. It is passed in, so that a plan with 500 fake machines runs the
 * same code.
 */
export interface StepContext {
  cluster: Cluster
  timing: Timing
  fleet: Fleet
  emit: Emit
  signal?: AbortSignal
  /** Facts of one machine, collected in one round trip on first use and cached until `forget`. */
  facts(machine: string): Promise<MachineFacts>
  forget(machine: string): void
  /**
   * Updates cached facts with the result of a step: digests of files, states of units. If a step
   * does not know the result, it calls `forget`.
   */
  learn(
    machine: string,
    news: { files?: Record<string, string>; units?: Record<string, string> },
  ): void
  /**
   * Digests of the identity file that machines of this cluster can have: one for each CA, of which
   * there are several while it is replaced. Undefined in a plan for a cluster without keys.
   */
  identities?: readonly string[]
  /**
   * Certificates of the cluster's CA that were issued again. Pods that started earlier may know
   * only the previous ones.
   */
  issuedAgain?: readonly string[]
  /**
   * All files that quorate manages on this machine. Undefined in a plan if some keys were never
   * issued.
   */
  desired(machine: string): Promise<ManagedFile[] | undefined>
  /**
   * Returns a client for the first API server that is ready at its own address. Undefined if there
   * is none within the deadline.
   */
  api(deadlineMs: number): Promise<KubernetesClient | undefined>
  /** Selects an API server again for the next request, because the current one is late. */
  forgetApi(): void
  /**
   * Clients for every etcd member in the file, or of the user's own etcd. Empty in a plan for a
   * cluster without keys.
   */
  etcd: readonly { machine: string; client: EtcdClient }[]
  /** The running cluster already uses the endpoints of the user's own etcd in the file. */
  usesSameEtcd: boolean
  /**
   * A client that uses the endpoint, like clients outside the cluster. Undefined in a plan for a
   * cluster without keys.
   */
  endpoint: KubernetesClient | undefined
  /**
   * Whether an API server had answered before this session. Then users may depend on the cluster,
   * and new etcd members join it.
   */
  inService(): Promise<boolean>
  /**
   * Machines whose etcd data is permanently lost, confirmed by the operator. Only there, a voter is
   * removed and added again, because lost data cannot be distinguished from an unmounted disk.
   */
  dataLost?: ReadonlySet<string>
  /**
   * Addresses of all machines that a file of this cluster names: the current one, the last applied
   * one, and those of unfinished changes.
   */
  knownAddresses: ReadonlySet<string>
  /** The operator allows to replace what a person changed (--overwrite). */
  overwrite?: boolean
  /**
   * The operator accepts that applications lose a replica, a volume or an address (--accept-loss).
   */
  acceptLoss?: boolean
  /** Machines that were load balancers of the running cluster and stay without this role. */
  previousBalancers: readonly string[]
  /** What `quorate adopt` found in a cluster of kubeadm, as far as it is not taken over yet. */
  adopted?: Adopted
  /**
   * Hosts that did not respond when new hosts were inspected. Only members of the cluster may be
   * changed among them.
   */
  uninspected?: ReadonlySet<string>
  /** Uploads packages, programs and images to a machine. Undefined for a plan. */
  upload?: (machine: string) => Promise<void>
  /**
   * Uploads the images of a hosted control plane to a node of the host cluster. Undefined for a
   * plan.
   */
  uploadToHost?: (node: Machine) => Promise<void>
  /** Absent if the control plane runs on machines of the cluster itself. */
  host?: HostAccess
  /**
   * Keys and certificates for the pods of a hosted control plane. Undefined in a plan if some were
   * never issued.
   */
  hostedSecrets?: () => Promise<HostedSecrets | undefined>
  /** Digest of programs and images in the stamp of a machine that has them. */
  bundleDigest: string
  /** Version of each program in the bundle. Empty for a session that installs nothing. */
  bundleVersions: Readonly<Record<string, string>>
}
