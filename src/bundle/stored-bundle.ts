// Parses the description of a bundle, as any release has written it to a cache or an archive.

import { getDefaultArch } from '../base/architecture.js'
import { getUnrecordedVersions } from '../config/component-versions.js'
import type { ReadyBundle } from './bundle.js'
import { getBundleEtcdMinor } from './bundle-spec.js'

/** The binaries of recipe 1, which did not record their versions. */
const oldestFormatVersions: Readonly<Record<string, readonly string[]>> = {
  'v1.36.3': [
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
    'kube-proxy',
    'kubelet',
    'kubeadm',
    'kubectl',
  ],
  'v2.63.0': ['agnhost'],
  'v2.4.2': ['containerd', 'containerd-shim-runc-v2', 'ctr'],
  'v1.5.2': ['runc'],
  'v1.9.1': ['bridge', 'loopback', 'host-local', 'portmap'],
  'v3.6.16': ['etcd', 'etcdctl', 'etcdutl'],
  'v1.14.7': ['coredns'],
  'v0.15.2': ['metallb-controller', 'metallb-speaker'],
}

const listOldestVersions = (): Record<string, string> =>
  Object.fromEntries(
    Object.entries(oldestFormatVersions).flatMap(([version, names]) =>
      names.map((name) => [name, version]),
    ),
  )

/**
 * Fills in what earlier releases did not record. They built only for the computer that they ran on,
 * and their only optional part was MetalLB.
 */
export const parseStoredBundle = (
  text: string,
  processor: string = getDefaultArch(),
): ReadyBundle => {
  const stored = JSON.parse(text)
  const { optional = 'metallb-speaker' in stored.binaries ? ['metallb'] : [] } = stored

  return {
    processor,
    optional,
    versions: listOldestVersions(),
    componentVersions: getUnrecordedVersions(getBundleEtcdMinor({ optional })),
    ...stored,
  }
}
