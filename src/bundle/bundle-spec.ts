// Derives from a cluster which bundle (the set of binaries and images for its machines) it needs.

import { getDefaultArch } from '../base/architecture.js'
import { listAllVersions, toMinorVersion } from '../config/component-versions.js'
import { isPinned, isSupported } from '../config/versions.js'
import { usesIptables } from '../features/proxy-mode/model.js'
import type { Cluster } from '../model/cluster.js'
import type { HeldVersions } from '../model/settings/component-versions.js'
import { defaultEtcdMinor, etcdMinors } from '../model/settings/etcd.js'
import type { ReadyBundle } from './bundle.js'

/** The inputs that determine which bundle a cluster needs. */
export interface BundleSpec {
  kubernetesVersion: string
  /** The architecture of the machines. Default: `getDefaultArch`. */
  processor?: string | undefined
  /**
   * The optional components to include, such as `metallb`. bundle.yaml marks their entries with
   * `only`. The other optional components are neither compiled nor downloaded.
   */
  optional?: readonly string[]
  /**
   * For a Kubernetes version whose digests quorate does not pin: the digest that its binaries must
   * have. Default: the most recently cached binaries.
   */
  kubernetesDigest?: string | undefined
  /** Default: the newest pinned versions. */
  componentVersions?: HeldVersions | undefined
  /** By URL, the digests that files must have if quorate pins none. Default: the published ones. */
  downloadDigests?: Readonly<Record<string, string>> | undefined
}

export const hasPinnedKubernetes = ({
  kubernetesVersion,
  componentVersions,
}: BundleSpec): boolean =>
  isPinned(kubernetesVersion) && !componentVersions?.unpinnedKubernetes?.includes(kubernetesVersion)

export const getBundleEtcdMinor = ({ optional = [] }: Pick<BundleSpec, 'optional'>): string =>
  etcdMinors.find((minor) => optional.includes(`etcd-${minor}`)) ?? defaultEtcdMinor

/** Whether this release can build the bundle. A later one may have built or upgraded a cluster. */
export const canBuildBundle = ({ kubernetesVersion, componentVersions }: BundleSpec): boolean =>
  isSupported(kubernetesVersion) && isKnownEtcd(componentVersions?.etcd)

const isKnownEtcd = (version: string | undefined): boolean =>
  version === undefined || etcdMinors.some((minor) => minor === toMinorVersion(version))

/** Whether a bundle has no download whose digest differs from the desired one. */
export const hasDesiredDownloads = (
  { downloadDigests = {} }: Pick<ReadyBundle, 'downloadDigests'>,
  desired: Pick<BundleSpec, 'downloadDigests'>,
): boolean =>
  Object.entries(downloadDigests).every(
    ([url, digest]) => digest === (desired.downloadDigests?.[url] ?? digest),
  )

/** For each value of `only` in bundle.yaml, whether a cluster uses that part. */
const optionalParts: Readonly<Record<string, (cluster: Cluster) => boolean>> = {
  metallb: ({ loadBalancer }) => loadBalancer !== undefined,
  'etcd-3.5': ({ etcd }) => etcd.version === '3.5',
  'etcd-3.7': ({ etcd }) => etcd.version === '3.7',
  'metrics-server': ({ addons }) => addons?.metricsServer === true,
  'local-path': ({ addons }) => addons?.localStorage === true,
  'network-policies': ({ addons }) => addons?.networkPolicies === true,
  iptables: (cluster) => usesIptables(cluster) && !cluster.keep?.kubeProxy,
}

export const optionalPartNames: readonly string[] = Object.keys(optionalParts)

export const getDesiredBundleSpec = (cluster: Cluster): BundleSpec => ({
  kubernetesVersion: cluster.kubernetesVersion,
  optional: optionalPartNames.filter((name) => optionalParts[name]?.(cluster)),
  componentVersions: listAllVersions(cluster),
})

/** What a finished bundle was built for. */
export const toBundleSpec = ({
  kubernetesVersion,
  optional,
  kubernetesDigest,
  processor,
  componentVersions,
}: ReadyBundle): BundleSpec => ({
  kubernetesVersion,
  optional,
  kubernetesDigest,
  processor,
  componentVersions: {
    ...componentVersions,
    ...(kubernetesDigest ? { unpinnedKubernetes: [kubernetesVersion] } : {}),
  },
})

export const getBundleArchitecture = ({
  processor = getDefaultArch(),
}: Pick<BundleSpec, 'processor'>): string => processor
