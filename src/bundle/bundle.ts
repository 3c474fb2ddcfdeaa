import type { ComponentVersions } from '../model/settings/component-versions.js'

/**
 * Everything that the machines of a cluster are created from, on this computer's disk. Paths are
 * absolute.
 */
export interface Bundle {
  kubernetesVersion: string
  /** CPU architecture of the binaries. */
  processor: string
  /** Version of each binary, for example {"kubelet": "v1.36.8"}. */
  versions: Record<string, string>
  /** Debian root file system. Absent in a bundle that was built only for existing hosts. */
  rootfs?: string
  /**
   * Directory tree that is mounted over the root file system, or copied to hosts: binaries and the
   * files that steps need.
   */
  layer: string
  /** Path of every binary by name. */
  binaries: Record<string, string>
  images: { reference: string; archive: string; digest: string }[]
  /** A /var/lib/containerd with all images unpacked. Absent whenever `rootfs` is. */
  containerd?: string
  /** Snapshot of an empty etcd store, in the layer. Without it, each member creates its own. */
  emptyEtcdSnapshot?: string
  /** Identifies the content. Recorded in the stamp of each machine that has the bundle. */
  digest: string
  /** Digest of the binaries of an unpinned Kubernetes version. See unpinned.ts. */
  kubernetesDigest?: string
  /** By URL, the digests of the downloaded files for which quorate pins none. */
  downloadDigests?: Record<string, string>
}

/** A bundle with the parts that only labs need. Building them requires root. */
export type LabBundle = Bundle & Required<Pick<Bundle, 'rootfs' | 'containerd'>>

export const isForLabs = <T extends Bundle>(bundle: T): bundle is T & LabBundle =>
  bundle.rootfs !== undefined && bundle.containerd !== undefined

/**
 * Where the binaries come from: compiled from pinned Go modules, or downloaded from the releases of
 * their projects.
 */
export type Source = 'modules' | 'releases'

/**
 * A completely built bundle as the cache records it, with the details for list, verify and export.
 */
export interface ReadyBundle extends Bundle {
  source: Source
  /** The optional components that it contains, such as `metallb`. */
  optional: readonly string[]
  componentVersions: ComponentVersions
  /**
   * The cached artefacts that it consists of: directory name to the sha256 of its manifest.json.
   */
  objects: Record<string, string>
}
