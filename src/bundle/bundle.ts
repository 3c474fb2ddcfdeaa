/**
 * Everything that the machines of a cluster are created from, on this computer's disk. Paths are
 * absolute.
 */
export interface Bundle {
  kubernetesVersion: string
  /**
   * The architecture of its programs. Earlier releases had only that of their computer, and did not
   * record it.
   */
  processor?: string
  /** Version of each program, for example {"kubelet": "v1.36.3"}. */
  versions: Record<string, string>
  /** Debian root file system. Absent in a bundle that was built only for existing hosts. */
  rootfs?: string
  /**
   * Directory tree that is mounted over the root file system, or copied to hosts: programs and the
   * files that steps need.
   */
  layer: string
  /** Path of every program by name. */
  binaries: Record<string, string>
  images: { reference: string; archive: string; digest: string }[]
  /** A /var/lib/containerd with all images unpacked. Absent with `rootfs`. */
  containerd?: string
  /** Snapshot of an empty etcd store, in the layer. Without it, each member makes its own. */
  emptyEtcdSnapshot?: string
  /** Identifies the content, in the stamp of a machine that has it. */
  digest: string
  /** Digest of the programs of a version of Kubernetes that is not pinned. See unpinned.ts. */
  kubernetesDigest?: string
}

/** A bundle with the parts that only labs need. Building them requires root. */
export type LabBundle = Bundle & Required<Pick<Bundle, 'rootfs' | 'containerd'>>

export const isForLabs = <T extends Bundle>(bundle: T): bundle is T & LabBundle =>
  bundle.rootfs !== undefined && bundle.containerd !== undefined

/**
 * Where the programs come from: compiled from pinned Go modules, or downloaded from the releases of
 * their projects.
 */
export type Source = 'modules' | 'releases'

/** A bundle with its parts, for list, verify and export. */
export interface ReadyBundle extends Bundle {
  source: Source
  /** The optional parts that it contains. */
  optional?: readonly string[]
  /** sha256 of the list of digests of every object, by the object's label (NAME-KEY). */
  objects: Record<string, string>
}
