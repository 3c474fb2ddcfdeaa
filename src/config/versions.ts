// The Kubernetes versions that quorate supports. Any patch of a supported minor version can run. A
// few are "pinned": their digests are committed in bundle/.

/** A version of Kubernetes whose sources and releases have digests in bundle/. */
export interface PinnedVersion {
  /** Directory in bundle/ with the go.mod of its binaries. */
  module: string
  /** Time of the release: the build date that its binaries report. */
  released: string
  /** Version of agnhost, the Kubernetes test server that probes use. */
  agnhost: string
}

/**
 * By version, oldest first. `scripts/add-kubernetes` creates the directory and the entry for
 * another version. The versions of earlier releases stay, because clusters still run them.
 */
export const kubernetesVersions: Readonly<Record<string, PinnedVersion>> = {
  'v1.36.3': { module: 'kubernetes', released: '2026-07-22T18:07:38Z', agnhost: '2.63.0' },
  'v1.36.8': { module: 'kubernetes-1.36.8', released: '2026-12-08T22:09:26Z', agnhost: '2.63.0' },
  'v1.37.3': { module: 'kubernetes-1.37.3', released: '2026-11-25T10:39:40Z', agnhost: '2.66.1' },
  'v1.37.4': { module: 'kubernetes-1.37.4', released: '2026-12-08T22:08:35Z', agnhost: '2.66.1' },
}

const toMinorPrefix = (version: string): string => version.replace(/\d+$/, '')

/** The newest pinned patch of each minor version, oldest first. */
export const knownVersions: readonly string[] = [
  ...new Map(Object.keys(kubernetesVersions).map((key) => [toMinorPrefix(key), key])).values(),
]

export const isPinned = (version: string): boolean => Object.hasOwn(kubernetesVersions, version)

interface MinorVersion {
  /**
   * The pinned version that supplies the probe's agnhost to patches that are not pinned. Another
   * one would change the bundle of every cluster with such a patch.
   */
  base: string
  /**
   * API versions that were removed since the previous minor version. An upgrade requires that no
   * objects of them exist.
   */
  removedApis: readonly string[]
}

/**
 * Older minor versions are supported only so that taken-over clusters can be upgraded to this one.
 */
export const firstCurrentMinor = 34

/** A cluster can run every patch of these minor versions. */
const minorVersions: Readonly<Record<number, MinorVersion>> = {
  31: { base: 'v1.36.3', removedApis: [] },
  32: { base: 'v1.36.3', removedApis: ['coordination.k8s.io/v1alpha1'] },
  33: { base: 'v1.36.3', removedApis: [] },
  34: { base: 'v1.36.3', removedApis: [] },
  35: { base: 'v1.36.3', removedApis: ['storagemigration.k8s.io/v1alpha1'] },
  36: { base: 'v1.36.3', removedApis: ['scheduling.k8s.io/v1alpha1'] },
  37: { base: 'v1.37.3', removedApis: ['scheduling.k8s.io/v1alpha2'] },
  38: { base: 'v1.37.4', removedApis: [] },
}

export const supportedMinors: readonly number[] = Object.keys(minorVersions).map(Number)

/** For messages. */
export const supportedVersions = `any patch of v1.${supportedMinors[0]} to v1.${supportedMinors.at(-1)}`

/**
 * How many minor versions a kubelet may be older than the API servers
 * (https://kubernetes.io/releases/version-skew-policy/).
 */
export const kubeletSkew = 3

/** The numbers of `v1.36.3`. */
export const parseVersion = (version: string): { minor: number; patch: number } => {
  const [, minor = '0', patch = '0'] = /^v1\.(\d+)\.(\d+)/.exec(version) ?? []
  return { minor: Number(minor), patch: Number(patch) }
}

/**
 * Whether a cluster file can contain this version. Releases with a suffix, such as -rc.1, are not
 * supported.
 */
export const isSupported = (version: string): boolean =>
  /^v1\.[1-9]\d\.(0|[1-9]\d{0,2})$/.test(version) &&
  supportedMinors.includes(parseVersion(version).minor)

/**
 * Details of a version. One that is not pinned gets the `PinnedVersion` fields of its `base`. An
 * older or newer version, as in an observed cluster, is treated as the nearest supported one.
 */
export const getVersionDetails = (version: string): PinnedVersion & MinorVersion => {
  const nearest = supportedMinors.findLast((minor) => minor <= parseVersion(version).minor)
  const minor = minorVersions[nearest ?? Math.min(...supportedMinors)]
  const pinned = kubernetesVersions[isPinned(version) ? version : (minor?.base ?? '')]
  if (!minor || !pinned) throw new Error(`Kubernetes ${version} has no pinned base`)

  return { ...pinned, ...minor }
}
