// Derives from a cluster which bundle (the set of binaries and images for its machines) it needs.

import { getDefaultArch } from '../base/architecture.js'
import { usesIptables } from '../features/proxy-mode/model.js'
import type { Cluster } from '../model/cluster.js'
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
}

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
})

/**
 * What a finished bundle was built for. Earlier releases did not record the optional parts, and had
 * only MetalLB.
 */
export const toBundleSpec = ({
  kubernetesVersion,
  optional,
  binaries,
  kubernetesDigest,
  processor,
}: Pick<
  ReadyBundle,
  'kubernetesVersion' | 'processor' | 'kubernetesDigest' | 'optional' | 'binaries'
>): BundleSpec => ({
  kubernetesVersion,
  optional: optional ?? ('metallb-speaker' in binaries ? ['metallb'] : []),
  kubernetesDigest,
  processor,
})

export const getBundleArchitecture = ({
  processor = getDefaultArch(),
}: Pick<BundleSpec, 'processor'>): string => processor
