import { describeError } from '../../base/reason.js'
import type { Cluster } from '../../model/cluster.js'

export type ProgramName =
  | 'kube-apiserver'
  | 'kube-controller-manager'
  | 'kube-scheduler'
  | 'etcd'
  | 'kubelet'
  | 'kube-proxy'

/**
 * The value read from one source, or the error. A source is a machine, a pod of a hosted control
 * plane, `etcd` or `API`.
 */
export type Response<T> = { source: string; value: T } | { source: string; error: string }

/** The configuration of a running component. */
export interface Program {
  /**
   * By name, without leading dashes. The settings in an etcd configuration file appear under the
   * names of the equivalent flags.
   */
  flags: Record<string, string>
  /**
   * The content of the files that flags point to, by flag. Omits files that contain secrets or
   * could not be read.
   */
  files: Record<string, string>
}

export interface FileMode {
  path: string
  isDirectory: boolean
  mode: number
  /** user:group */
  owner: string
  isEtcdData: boolean
}

export interface Binding {
  name: string
  /** Such as `Group system:masters`. */
  subjects: string[]
}

/** The evidence from which check/cis evaluates the CIS Kubernetes Benchmark. */
export interface CisFacts {
  cluster: Cluster
  /** The Kubernetes CA certificates, PEM. */
  ca: string
  /** One result for each machine or pod where the component should run. */
  components: Record<ProgramName, Response<Program>[]>
  files: Response<FileMode[]>[]
  /** The configuration that each kubelet has in its memory, with defaults and flags. */
  kubelets: Response<Record<string, unknown>>[]
  /** The number of Secrets in etcd for each provider. `identity` means plain text. */
  secrets: Response<Record<string, number>>
  /** `enforce` is the value of the Pod Security label. */
  namespaces: Response<{ name: string; enforce: string | undefined }[]>
  /** The bindings of cluster-admin. */
  administrators: Response<Binding[]>
  /** The names of all DaemonSets. */
  daemonSets: Response<string[]>
}

export const answerOf = <T>(source: string, request: Promise<T>): Promise<Response<T>> =>
  request.then(
    (value) => ({ source, value }),
    (error: unknown) => ({ source, error: describeError(error) }),
  )
