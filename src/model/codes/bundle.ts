import type { CodeEntries } from '../problem.js'

/** quorate finds Go in /usr/local/go even if it is not in PATH. */
const installGoHint =
  'curl -fsSL https://go.dev/dl/go1.26.8.linux-$(dpkg --print-architecture).tar.gz | sudo tar -xzC /usr/local'

const importBundleHint =
  'If the server is blocked or refuses this computer, run quorate bundle export FILE on another network, and quorate bundle import FILE here'

/** Q20: building, downloading and importing the bundle of binaries and images. */
export const bundleCodes = {
  'Q2001 go-missing': {
    title: 'Go is not installed',
    message:
      'building the bundle from Go modules needs Go, which is not installed on this computer',
    remedy: installGoHint,
    explain: `bundle/bundle.yaml pins every component of a cluster. quorate builds them from Go
modules, verified by go.sum, or downloads the official releases, verified by bundle/releases.sum.
With --source auto, it downloads the releases if their server responds, and otherwise builds from
modules.`,
    exit: 2,
  },
  'Q2012 no-bundle-source': {
    title: 'No source for the binaries',
    message:
      'the official releases cannot be downloaded ({url}: {reason}), and there is no Go to compile the binaries',
    remedy: `check that you can reach the URL, then run the same command again. ${importBundleHint}`,
    explain: `quorate downloads the cluster binaries, or compiles them from Go modules. Both use the
proxy in HTTPS_PROXY. sudo removes this variable, so run
sudo --preserve-env=HTTPS_PROXY,https_proxy,NO_PROXY,no_proxy quorate up. QUORATE_RELEASES_URL is
the address of a mirror of the releases, GOPROXY that of a mirror of the modules.

registry.k8s.io returns status 403 to some addresses of hosting providers. If the Go modules are
reachable, you can also install Go:

  ${installGoHint}`,
    exit: 5,
  },
  'Q2002 build-failed': {
    title: 'Build failed',
    message: 'building {module} failed: {output}',
    remedy: 'run the same command again; packages that are already compiled are kept',
    explain: `The compiler failed, or a module could not be downloaded. The message above is the
output of go. The Go build cache keeps all compiled packages, so the next run continues from
there.`,
    exit: 1,
  },
  'Q2003 cache-disk-full': {
    title: 'Disk full while building the bundle',
    message: 'no space left for {where}',
    remedy:
      'free some space, for example with quorate bundle prune, or set QUORATE_CACHE to a directory on another disk; a first build needs about 12 GiB',
    explain: `A first build needs about 8 GiB in the Go caches and 4 GiB in the cache of quorate.
You can delete both when no cluster runs on this computer.`,
    exit: 1,
  },
  'Q2004 host-package-missing': {
    title: 'Missing system packages',
    message: 'could not install {packages}: {reason}',
    remedy: 'apt-get update && apt-get install {packages}',
    explain: `quorate needs a few Debian packages on this computer to build the root file system of
lab machines and the container runtime.`,
    exit: 2,
  },
  'Q2005 root-filesystem-failed': {
    title: 'Could not build the root file system',
    message: 'mmdebstrap failed: {output}',
    remedy: 'check that apt-get update works on this computer, then run the same command again',
    explain: `quorate builds the root file system of lab machines with mmdebstrap, from the package
sources of this computer.`,
    exit: 1,
  },
  'Q2006 digest-mismatch': {
    title: 'Checksum mismatch',
    message: '{name} has the wrong checksum: {found} instead of {expected}',
    remedy: 'delete the file and build again: quorate bundle build',
    explain: `quorate verifies the checksum of every file after download, on import and in "quorate
bundle verify". A mismatch means a damaged disk, an incomplete copy or a modified file.`,
    exit: 1,
  },
  'Q2007 download-failed': {
    title: 'Download failed',
    message: '{url}: {reason}',
    remedy: `check that you can reach the URL, then run the same command again; it continues partial downloads. ${importBundleHint}`,
    explain: `The download failed, or the server did not respond in time. quorate resumes partial
downloads and verifies the checksum of each file.`,
    exit: 5,
  },
  'Q2008 invalid-bundle-archive': {
    title: 'Invalid bundle archive',
    message: '{path} is not an archive written by "quorate bundle export": {reason}',
    remedy: 'create one on a computer with a network connection: quorate bundle export FILE',
    explain: `An archive contains all files of a bundle and a list of their checksums. quorate
rejects archives with paths that point outside the cache directory.`,
    exit: 2,
  },
  'Q2009 version-not-in-bundle': {
    title: 'Version not in the bundle',
    message: 'this release of quorate does not support Kubernetes {want}; it supports {have}',
    remedy: 'name a full version, with its patch number. For examples: quorate bundle versions',
    explain: `Each release of quorate supports the patches of some Kubernetes minor versions,
without release candidates.`,
    exit: 2,
  },
  'Q2010 go-too-old': {
    title: 'Go is too old',
    message: 'this computer has {version}, which cannot read the pinned modules',
    remedy:
      'install Go 1.26 or newer, or download the official releases: quorate bundle build --source releases',
    explain: `Go 1.21 and newer download the toolchain version that a module requires. Older
versions fail with misleading messages about go.mod.`,
    exit: 2,
  },
  'Q2011 bundle-incomplete': {
    title: 'Bundle incomplete',
    message: 'the bundle on this computer is not complete',
    remedy: 'quorate bundle build',
    explain: `Verify and export need a complete bundle. "quorate bundle list" shows which parts are
missing; "quorate bundle build" adds them.`,
    exit: 1,
  },
  'Q2013 kubectl-missing': {
    title: 'No kubectl for this cluster',
    message:
      'this computer has no kubectl that works with Kubernetes {version}, and cannot download one: {reason}',
    remedy:
      'install kubectl with the same minor version, or get all components of the cluster: quorate bundle build {version}',
    explain: `quorate kubectl uses the binary in the bundle, which has the version of the cluster.
The bundle is on each computer that has created the cluster. Without it, quorate uses the kubectl in
$PATH. Kubernetes supports it with API servers that are one minor version older or newer. Otherwise,
quorate downloads the official one for this computer.`,
    exit: 1,
  },
  'Q2018 image-needs-debian': {
    title: 'Image cannot be built on this computer',
    message:
      'the image {image} needs Debian files for {processor}, which this computer cannot prepare',
    remedy:
      'on Debian or Ubuntu with the {processor} architecture: quorate bundle build, then quorate bundle export FILE. Here: quorate bundle import FILE',
    explain: `Some images need other binaries, such as nft for kube-proxy. quorate takes them from
official images. If a binary is missing there, or if Kubernetes comes from a directory, it takes
them from Debian packages, which needs apt on Linux.`,
    exit: 2,
  },
} satisfies CodeEntries
