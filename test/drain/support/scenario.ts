// A scenario is plain data, so that a failed test can print it. Nodes are given by their index.

export type WorkloadKind =
  | 'Deployment'
  | 'StatefulSet'
  | 'ReplicaSet'
  | 'DaemonSet'
  | 'Job'
  | 'CronJob'

export interface Workload {
  name: string
  kind: WorkloadKind
  /** The node of each replica at the beginning. */
  nodes: number[]
  /** The time from the start of a container until it is ready. */
  startMs?: number
  /** The time that a container takes to terminate. */
  stopMs?: number
  hasService?: boolean
  budget?: { minAvailable: number } | { maxUnavailable: number }
  hasHighPriority?: boolean
  /** No two of its pods may run on one node. */
  hasAntiAffinity?: boolean
  minReadySeconds?: number
  /**
   * - `network`, `local`: a PersistentVolume that every node can mount, or only one.
   * - `host-path`: a PersistentVolume with a hostPath and without a node affinity.
   * - `terminating`: a claim that was deleted, and that only its running pod keeps.
   * - `node-directory`: a hostPath in the pod itself, as for logs or a socket.
   */
  volume?: 'network' | 'local' | 'host-path' | 'terminating' | 'node-directory'
  /** The indexes of the replicas that are in a crash loop. Their replacements work. */
  brokenReplicas?: number[]
  /**
   * - `bad-image`: the template has changed to an image that does not exist.
   * - `rolling-out`: the rollout of a working template has just begun.
   * - `missing-key`: the Secret has lost a key that the containers need to start.
   * - `leader-only`: only the pod that holds a lock outside Kubernetes is ready.
   * - `new-pods-crash`: running containers work, but new ones crash.
   */
  condition?: 'bad-image' | 'rolling-out' | 'missing-key' | 'leader-only' | 'new-pods-crash'

  /** Of a Deployment. */
  strategy?: 'Recreate' | { maxSurge: number; maxUnavailable: number }
  isPaused?: boolean
  optsOut?: boolean
  hasOperator?: boolean
  /** What a policy or a controller does to a rolling restart. */
  restart?: 'rejected' | 'reverted'

  /** Of a StatefulSet. */
  podManagementPolicy?: 'OrderedReady' | 'Parallel'
  updateStrategy?: 'OnDelete' | { partition: number }

  /** Of a Job. */
  backoffLimit?: number
  /** How long it still runs when the command begins. By default, it never completes. */
  remainingMs?: number
}

export interface Scenario {
  kind: 'drain' | 'reboot'
  nodeCount: number
  /** The nodes that one command drains or reboots at the same time. */
  targets: number[]
  workloads: Workload[]
  /** The node is away for longer than its pods tolerate. Otherwise, Kubernetes does not notice. */
  isRebootSlow?: boolean
  /** The time that a webhook takes to admit a pod. */
  admissionMs?: number
  /** For how many more pods each node has room. By default, for any number. */
  freeSlots?: number
  hasFullQuota?: boolean
  /** The zone of each node. */
  zones?: string[]
  /** Nodes that a user has cordoned long ago. */
  cordoned?: number[]
  /** Kills quorate after this many writes, or after a rolling restart. Then it runs again. */
  killedAfter?: number | 'restart'
  /** Such a cluster is common, so the command must succeed without a flag. */
  isOrdinary?: boolean
}

/** Whether a replacement may have to wait for the node that its predecessor has left. */
export const mayFitNowhere = ({ freeSlots }: Scenario, workload: Workload): boolean =>
  freeSlots !== undefined || workload.volume === 'local' || workload.hasAntiAffinity === true

export const isJob = ({ kind }: Workload): boolean => kind === 'Job' || kind === 'CronJob'
