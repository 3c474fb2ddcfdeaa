import type { CodeEntries } from '../problem.js'

/** Problems with Kubernetes versions that this quorate release does not pin. */
export const unpinnedCodes = {
  'Q2014 kubernetes-programs-unavailable': {
    title: 'Cannot get this Kubernetes version',
    message: 'cannot get the binaries of Kubernetes {version}: {reason}',
    remedy:
      'check that this version exists and that this computer reaches it, or use a directory: quorate bundle build {version} --from DIR',
    explain: `quorate downloads a version that is not pinned together with its published checksum.
It does not compile it. Status 404 means that the version was not released, or that the mirror in
QUORATE_RELEASES_URL does not have the archive or its .sha512 file.`,
    exit: 5,
  },
  'Q2015 kubernetes-programs-unusable': {
    title: 'Kubernetes binaries cannot be used',
    message: 'cannot use {from} as Kubernetes {version}: {reason}',
    remedy: 'use the binaries of exactly this version: quorate bundle build {version} --from DIR',
    explain: `The directory must contain kube-apiserver, kube-controller-manager, kube-scheduler,
kube-proxy, kubelet, kubeadm and kubectl for the architecture of this computer. Each must report the
version, without a suffix. Each must be static or need only glibc, because it runs on hosts and in
images that have no other libraries.`,
    exit: 2,
  },
  'Q2016 kubernetes-programs-differ': {
    title: 'Kubernetes binaries differ from those of the cluster',
    message:
      'Kubernetes {version} from {from} has the digest {found}, but the cluster has recorded {expected}',
    remedy:
      'get the same binaries: quorate bundle build {version} --from DIR, or import an archive from the computer that installed them',
    explain: `For a version that is not pinned, a cluster records the digest of the binaries that it
got first, and accepts no others with that version. Either the cluster was built from a directory or
another mirror, or the files on the server have changed. In the second case, find out why before you
use that server again. To change to another build, upgrade to another patch.`,
    exit: 1,
  },
  'Q2017 version-is-pinned': {
    title: 'A pinned version cannot come from a directory',
    message:
      'Kubernetes {version} is pinned, so its binaries must match the checksums in this release of quorate',
    remedy:
      'name the version of the binaries in the directory: quorate bundle build VERSION --from DIR. For a pinned one, leave out --from',
    explain: `A pinned version is compiled from its Go modules or downloaded, also from the mirror
in QUORATE_RELEASES_URL. For a computer without a network, use quorate bundle export and quorate
bundle import.`,
    exit: 2,
  },
} satisfies CodeEntries
