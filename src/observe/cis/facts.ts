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
 * What one source has answered, or why it has not. A source is a machine, a pod of a hosted control
 * plane, `etcd` or `API`.
 */
export type Response<T> = { source: string; value: T } | { source: string; error: string }

export interface Program {
  /**
   * Without dashes. The settings of an etcd with a configuration file have the names of its flags.
   */
  flags: Record<string, string>
  /**
   * The texts of the files without secrets that flags name, by flag. Absent if it could not be
   * read.
   */
  files: Record<string, string>
}

export interface FileMode {
  path: string
  isFolder: boolean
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

export interface CisFacts {
  cluster: Cluster
  /** The certificate authorities of Kubernetes, PEM. */
  ca: string
  /** An answer for each place where the program should run. */
  programs: Record<ProgramName, Response<Program>[]>
  files: Response<FileMode[]>[]
  /** The configuration that each kubelet has in its memory, with defaults and flags. */
  kubelets: Response<Record<string, unknown>>[]
  /** The number of Secrets in etcd for each provider. `identity` means plain text. */
  secrets: Response<Record<string, number>>
  /** `enforce` is the label of Pod Security. */
  namespaces: Response<{ name: string; enforce: string | undefined }[]>
  /** The bindings of cluster-admin. */
  administrators: Response<Binding[]>
  /** Their names. */
  daemonSets: Response<string[]>
}

export const answerOf = <T>(source: string, asked: Promise<T>): Promise<Response<T>> =>
  asked.then(
    (value) => ({ source, value }),
    (error: unknown) => ({ source, error: describeError(error) }),
  )
