import { describeError } from '../../base/describe-error.js'
import type { Cluster } from '../../model/cluster.js'

export type CisComponentName =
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
export type SourceResult<T> = { source: string; value: T } | { source: string; error: string }

/** The configuration of a running component. */
export interface ComponentConfig {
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

export interface AdminBinding {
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
  components: Record<CisComponentName, SourceResult<ComponentConfig>[]>
  files: SourceResult<FileMode[]>[]
  /** The configuration that each kubelet has in its memory, with defaults and flags. */
  kubelets: SourceResult<Record<string, unknown>>[]
  /** The number of Secrets in etcd for each provider. `identity` means plain text. */
  secrets: SourceResult<Record<string, number>>
  /** `enforce` is the value of the Pod Security label. */
  namespaces: SourceResult<{ name: string; enforce: string | undefined }[]>
  /** The bindings of cluster-admin. */
  administrators: SourceResult<AdminBinding[]>
  /** The names of all DaemonSets. */
  daemonSets: SourceResult<string[]>
}

export const toSourceResult = <T>(source: string, request: Promise<T>): Promise<SourceResult<T>> =>
  request.then(
    (value) => ({ source, value }),
    (error: unknown) => ({ source, error: describeError(error) }),
  )
