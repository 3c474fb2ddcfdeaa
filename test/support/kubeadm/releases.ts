import { dirname } from 'node:path'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { getComponentImage } from '../../../src/bundle/pins.js'
import { defaults } from '../../../src/config/defaults.js'
import { pauseImage } from '../../../src/render/containerd.js'
import { ensureCondaKubernetes } from '../conda.js'
import { ensureContainerdBinaries, ensureEtcdBinaries } from '../go-binaries.js'

/** The Kubernetes release that the user has installed. */
export interface Release {
  version: string
  /** Returns the directory with its binaries. */
  programs(): Promise<string>
  /** Returns the directory with its etcd binaries. Absent = those of the bundle. */
  etcd?(): Promise<string>
  /** The tags of the other images that its kubeadm uses. */
  tags: Record<'etcd' | 'coredns' | 'pause', string>
  /** Further lines of the ClusterConfiguration. */
  settings: string[]
}

/** The containerd of clusters that were built before its version 2. */
export const pastContainerd = '1.7.32'

const pastEtcd = '3.5.21'
const defaultEtcd = '3.7.0'
const unpinnedVersion = '1.34.3'

/** conda-forge's build of a version that quorate does not pin. */
export const unpinned: Release = {
  version: `v${unpinnedVersion}`,
  programs: () => ensureCondaKubernetes(unpinnedVersion),
  tags: { etcd: '3.6.5-0', coredns: 'v1.12.1', pause: '3.10.1' },
  settings: [],
}

const tags = {
  etcd: getComponentImage('etcd').tag,
  coredns: getComponentImage('coredns').tag,
  pause: pauseImage.split(':')[1],
}

/**
 * The binaries of quorate's default bundle, which need no download. Their kubeadm would choose
 * other versions of etcd and CoreDNS.
 */
export const bundled: Release = {
  version: defaults.kubernetesVersion,
  programs: async () => {
    const { binaries } = await ensureBundle({
      kubernetesVersion: defaults.kubernetesVersion,
      source: 'auto',
      emit: () => undefined,
    })

    return dirname(binaries.kubeadm)
  },
  tags,
  settings: [`etcd: { local: { imageTag: ${tags.etcd} } }`, `dns: { imageTag: ${tags.coredns} }`],
}

/** The bundled release with the etcd that its kubeadm chooses. */
export const withDefaultEtcd: Release = {
  ...bundled,
  etcd: () => ensureEtcdBinaries(defaultEtcd),
  tags: { ...tags, etcd: `${defaultEtcd}-0` },
  settings: [`dns: { imageTag: ${tags.coredns} }`],
}

/** conda-forge's build of an old version, with the etcd of its time. */
export const getPastRelease = (version: string): Release => ({
  version: `v${version}`,
  programs: () => ensureCondaKubernetes(version),
  etcd: () => ensureEtcdBinaries(pastEtcd),
  tags: { ...tags, etcd: `${pastEtcd}-0`, pause: '3.10' },
  settings: [`etcd: { local: { imageTag: ${pastEtcd}-0 } }`, `dns: { imageTag: ${tags.coredns} }`],
})

/** Compiles the versions of etcd and containerd that these releases use, unless they are cached. */
export const compileOtherVersions = async (): Promise<void> => {
  await ensureEtcdBinaries(defaultEtcd)
  await ensureEtcdBinaries(pastEtcd)
  await ensureContainerdBinaries(pastContainerd)
}
