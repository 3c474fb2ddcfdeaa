// Uploads binaries and container images from the bundle to machines. The bundle's "layer" is its
// directory tree of binaries, and a "part" is the subset for one machine role. A "stamp" is a
// marker file that records which bundle a machine has. Pinned images are protected from the
// kubelet's garbage collection.

import { readdir, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Bundle } from '../../../bundle/ensure.js'
import { hostedImages } from '../../../features/hosted/render/names.js'
import { hostedImageOwner } from '../../../features/hosted/steps/images.js'
import type { Fleet } from '../../../machine/fleet.js'
import { requireSpace } from '../../../machine/free-space.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { retryAfterPackageLock } from '../../../machine/package-lock.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import {
  type BundlePart,
  formatBundleStamp,
  getBundlePart,
  isNodePart,
  keepsBinary,
  listSameBuildStamps,
  mixedBundleStamp,
  uploadDir,
  uploadStamp,
} from '../../../steps/binaries.js'
import { readEvictionThreshold } from '../../../steps/eviction-threshold.js'
import { adoptedStamp, stampPath } from '../../../steps/stamp.js'
import { installPackages } from './packages.js'

const imageDir = '/var/lib/quorate/install'
const versionsPath = '/usr/local/share/quorate/versions'

type Versions = Readonly<Record<string, string>>

const parseVersions = (text: string): Versions => {
  const lines = text.split('\n').filter((line) => line.includes(' '))
  return Object.fromEntries(lines.map((line) => line.split(' ') as [string, string]))
}

const formatVersions = (versions: Versions): string =>
  Object.entries(versions)
    .map(([name, version]) => `${name} ${version}\n`)
    .join('')

/** Returns the files of the bundle that a machine needs, relative to the layer. */
const listLayerFiles = async (layer: string, part: BundlePart): Promise<string[]> => {
  if (part === 'none') return []

  const entries = await readdir(layer, { recursive: true, withFileTypes: true })
  const files = entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(layer.length + 1))

  // The versions file is written for each machine, because some get only a subset of the binaries.
  const sharedFiles = files.filter((path) => !path.endsWith('/versions'))
  if (isNodePart(part)) return sharedFiles

  return sharedFiles.filter((path) => /\/(etcd|etcdctl|etcdutl|empty-etcd\.db)$/.test(path))
}

/** Images of static pods. Workers do not need them, and they are half of all images. */
const controlPlaneImages = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']

const selectImages = ({ images }: Bundle, part: BundlePart): Bundle['images'] => {
  if (part === 'control-plane') return images
  if (part !== 'worker') return []
  return images.filter(({ archive }) => !controlPlaneImages.includes(basename(archive, '.tar')))
}

/** Returns the digests of a machine's images by reference. Empty if containerd is not running. */
const listMachineImages = async (machine: Machine): Promise<Map<string, string>> => {
  const { stdout } = await machine.sh('ctr --namespace k8s.io images ls 2>/dev/null', {
    timeoutMs: 30_000,
    allowFailure: true,
  })

  const digests = new Map<string, string>()
  for (const row of stdout.split('\n').slice(1)) {
    const [reference = '', , digest = ''] = row.split(/\s+/)
    digests.set(reference, digest)
  }

  return digests
}

/** Finds the reference under which containerd already has the image with this digest. */
const findImageReference = (
  existingImages: ReadonlyMap<string, string>,
  digest: string,
): string | undefined =>
  [...existingImages.keys()].find((reference) => existingImages.get(reference) === digest)

/** Lists the archives of the images that containerd does not have under any reference. */
const listArchivesToUpload = (
  images: Bundle['images'],
  existingImages: ReadonlyMap<string, string>,
): string[] =>
  images
    .filter(({ digest }) => !findImageReference(existingImages, digest))
    .map((image) => image.archive)

const containerdDir = '/var/lib/containerd'
/** containerd copies an archive to its store and unpacks it, before the archive is deleted. */
const copiesInContainerd = 2
/** Stays free, so that an etcd member on the same disk can write while the files arrive. */
const minReserveBytes = 1024 ** 3

const sumFileSizes = async (paths: readonly string[]): Promise<number> => {
  const stats = await Promise.all(paths.map((path) => stat(path)))
  return stats.reduce((sum, { size }) => sum + size, 0)
}

/**
 * Throws machine-disk-too-small if these files do not fit on the machine, or if the images would
 * take its disk below the kubelet's eviction threshold.
 */
const requireUploadSpace = async (
  machine: Machine,
  binaries: readonly string[],
  archives: readonly string[],
  evictionThresholdBytes = 0,
): Promise<void> => {
  const reserveBytes = Math.max(minReserveBytes, evictionThresholdBytes)
  const binaryBytes = await sumFileSizes(binaries)
  const archiveBytes = await sumFileSizes(archives)

  if (binaryBytes + archiveBytes > 0) {
    await requireSpace(machine, {
      [imageDir]: { bytes: binaryBytes + archiveBytes, reserveBytes: minReserveBytes },
      ...(archiveBytes > 0
        ? { [containerdDir]: { bytes: copiesInContainerd * archiveBytes, reserveBytes } }
        : {}),
    })
  }

  // /usr/local can be a separate disk, which other software on the host needs. If it is the same
  // disk, the binaries are only moved.
  if (binaryBytes > 0) {
    await requireSpace(machine, {
      '/usr/local': { bytes: binaryBytes, reserveBytes: minReserveBytes },
    })
  }
}

/** Selects which of the bundle's `files` to upload, given what the machine has installed. */
const selectBinariesToUpload = async (
  cluster: Cluster,
  spec: MachineSpec,
  bundle: Bundle,
  files: string[],
  installed: { stamp: string | undefined; versions: Versions },
): Promise<string[]> => {
  const outdatedFiles = files.filter((path) => {
    const version = installed.versions[basename(path)]
    return version === undefined || version !== bundle.versions[basename(path)]
  })

  // Binaries with the same version can differ if they were built differently, so another build of
  // the same release is uploaded in full. Otherwise the outdated files are enough.
  const equivalentStamps = await listSameBuildStamps(cluster, spec)
  const hasOtherVersion = Object.entries(bundle.versions).some(
    ([binary, version]) => (installed.versions[binary] ?? version) !== version,
  )
  const isOtherRelease = equivalentStamps.includes(installed.stamp ?? '') || hasOtherVersion
  const isBinaryMissing = outdatedFiles.some((path) => bundle.versions[basename(path)])

  return isOtherRelease || isBinaryMissing ? outdatedFiles : files
}

/**
 * Returns a function that uploads the missing parts of the bundle to a machine: Debian packages,
 * binaries and images. Binaries wait in a staging directory until a later step installs them.
 * Existing parts are not sent again, so an interrupted upload can continue.
 */
export const createBundleUploader =
  (cluster: Cluster, fleet: Fleet, bundle: Bundle, emit: Emit, signal?: AbortSignal) =>
  async (name: string): Promise<void> => {
    const machine = fleet.machine(name)
    const spec = getMachineByName(cluster.machines, name)
    const part = getBundlePart(spec)
    const stamp = formatBundleStamp(bundle.digest, part, spec.keep !== undefined)
    let done = 0
    let total = 1

    const report = (note: string): void =>
      emit({
        type: 'step.progress',
        step: `machines/upload/${name}`,
        machine: name,
        done: done++,
        total,
        unit: 'parts',
        note,
      })

    report('Debian packages')
    const install = (): Promise<void> => installPackages(cluster, fleet, spec, emit, signal)
    await retryAfterPackageLock(machine, install, { signal })

    // If the bundle is already installed, only a package was missing, for example after a change
    // from haproxy to nginx.
    const installedStamp = await machine.read(stampPath('bundle'))
    if (installedStamp === stamp) return

    const [layerFiles, versionsText, existingImages, adoptionStamp] = await Promise.all([
      listLayerFiles(bundle.layer, part),
      machine.read(versionsPath),
      listMachineImages(machine),
      machine.read(adoptedStamp),
    ])
    const isAdopted = adoptionStamp !== undefined

    const files = layerFiles.filter((path) => !keepsBinary(spec, basename(path)))
    const installed = { stamp: installedStamp, versions: parseVersions(versionsText ?? '') }
    const binaries = await selectBinariesToUpload(cluster, spec, bundle, files, installed)

    // The bundle's kube-proxy has the name of the official image, but only the nftables tools. So
    // skip it if the cluster keeps the kube-proxy from before its takeover.
    const requiredImages = selectImages(bundle, part).filter(
      ({ archive }) => basename(archive, '.tar') !== 'kube-proxy' || !cluster.keep?.kubeProxy,
    )

    // An adopted node keeps its images: its pods may need files that the bundle's image of the same
    // name does not have.
    const images = requiredImages.filter(({ reference, digest }) =>
      isAdopted ? !existingImages.has(reference) : existingImages.get(reference) !== digest,
    )
    total += binaries.length + images.length

    await machine.sh(`rm -rf ${uploadDir}`)

    // An adopted node can be nearly full, and all nodes get their files at once. So stay clear of
    // the kubelet's eviction threshold.
    const evictionThreshold =
      isAdopted && isNodePart(part)
        ? await readEvictionThreshold(cluster, spec, machine, containerdDir)
        : 0
    const binaryPaths = binaries.map((path) => join(bundle.layer, path))
    const archives = listArchivesToUpload(images, existingImages)
    await requireUploadSpace(machine, binaryPaths, archives, evictionThreshold)

    for (const path of binaries) {
      report(basename(path))
      await machine.upload(join(bundle.layer, path), `${uploadDir}/root/${path}`, {
        mode: path.endsWith('.db') ? 0o644 : 0o755,
      })
    }

    const pinned = requiredImages.map((image) => image.reference)
    if (pinned.length > 0) {
      await importImages(machine, images, {
        present: existingImages,
        pinned,
        owner: 'quorate',
        report,
      })
    }

    const comesFromBundle = (component: string): boolean =>
      (isNodePart(part) && !keepsBinary(spec, component)) ||
      files.some((path) => basename(path) === component)
    const newVersions = Object.fromEntries(
      Object.entries(bundle.versions).filter(([component]) => comesFromBundle(component)),
    )

    await machine.write([
      {
        path: `${uploadDir}/versions`,
        content: formatVersions({ ...installed.versions, ...newVersions }),
      },
    ])
    await machine.write([{ path: uploadStamp, content: stamp, mode: 0o600 }])
  }

/**
 * Uploads only the named binaries of the bundle. guest/install/install-binaries.sh then replaces
 * the installed ones with them.
 */
export const uploadSelectedBinaries = async (
  machine: Machine,
  { layer, versions }: Bundle,
  names: readonly string[],
): Promise<void> => {
  const layerFiles = await listLayerFiles(layer, 'control-plane')
  const paths = layerFiles.filter((path) => names.includes(basename(path)))
  const installed = parseVersions((await machine.read(versionsPath)) ?? '')
  const uploadedVersions = Object.fromEntries(
    Object.entries(versions).filter(([name]) => names.includes(name)),
  )

  await machine.sh(`rm -rf ${uploadDir}`)
  const files = paths.map((path) => join(layer, path))
  await requireUploadSpace(machine, files, [])

  for (const path of paths) {
    await machine.upload(join(layer, path), `${uploadDir}/root/${path}`, { mode: 0o755 })
  }

  await machine.write([
    {
      path: `${uploadDir}/versions`,
      content: formatVersions({ ...installed, ...uploadedVersions }),
    },
  ])
  await machine.write([{ path: uploadStamp, content: mixedBundleStamp, mode: 0o600 }])
}

/** Uploads only the named images of the bundle. Pods that start afterwards use them. */
export const uploadImages = async (
  machine: Machine,
  { images }: Bundle,
  names: readonly string[],
): Promise<void> => {
  const existingImages = await listMachineImages(machine)
  const selectedImages = images.filter(({ archive }) => names.includes(basename(archive, '.tar')))
  const missingImages = selectedImages.filter(
    ({ reference, digest }) => existingImages.get(reference) !== digest,
  )

  const archives = missingImages.map((image) => image.archive)
  await requireUploadSpace(machine, [], archives)
  await machine.write([{ path: stampPath('bundle'), content: mixedBundleStamp, mode: 0o600 }])

  const { stdout } = await machine.sh(
    `ctr --namespace k8s.io images ls -q 'labels."quorate"==bundle'`,
    { timeoutMs: 30_000 },
  )
  const alreadyPinned = stdout.split('\n').filter(Boolean)
  const pinned = [...new Set([...alreadyPinned, ...selectedImages.map((image) => image.reference)])]

  await importImages(machine, missingImages, { present: existingImages, pinned, owner: 'quorate' })
}

/** A slow disk needs many minutes to unpack the images. */
const importTimeoutMs = 1_800_000

interface ImportOptions {
  /** Images in containerd, by reference. */
  present: ReadonlyMap<string, string>
  /** All images that the cluster uses on this machine. */
  pinned: readonly string[]
  /** The label that distinguishes them from the images of other clusters on the machine. */
  owner: string
  report?: (note: string) => void
}

const renderImportScript = (
  { pinned, owner }: Pick<ImportOptions, 'pinned' | 'owner'>,
  archives: readonly string[] = [],
  tags: readonly string[] = [],
): string =>
  guestScript('install/import-images.sh', {
    archives: archives.join(' '),
    tags: tags.join('\n'),
    pinned: pinned.join('\n'),
    owner,
    programs: `${uploadDir}/root/usr/local/bin`,
  })

/** Uploads and imports images. One that containerd has under another reference is only tagged. */
const importImages = async (
  machine: Machine,
  images: Bundle['images'],
  { present: existingImages, pinned, owner, report }: ImportOptions,
): Promise<void> => {
  const archives: string[] = []
  const tags: string[] = []
  for (const { reference, archive, digest } of images) {
    report?.(basename(archive))
    const existingReference = findImageReference(existingImages, digest)
    if (existingReference) {
      tags.push(`${existingReference} ${reference}`)
    } else {
      const remotePath = `${imageDir}/${owner}-${basename(archive)}`
      await machine.upload(archive, remotePath)
      archives.push(remotePath)
    }
  }

  await machine.sh(renderImportScript({ pinned, owner }, archives, tags), {
    timeoutMs: importTimeoutMs,
  })
}

/**
 * Uploads the images of a hosted control plane to a node of its host cluster. Images that the node
 * has are only pinned.
 */
export const createHostedImageUploader =
  (cluster: Cluster, bundle: Bundle) =>
  async (node: Machine): Promise<void> => {
    const pinned = Object.values(hostedImages(cluster))
    const existingImages = await listMachineImages(node)
    const images = bundle.images.filter(
      ({ reference }) => pinned.includes(reference) && !existingImages.has(reference),
    )

    await requireUploadSpace(node, [], listArchivesToUpload(images, existingImages))
    await importImages(node, images, {
      present: existingImages,
      pinned,
      owner: hostedImageOwner(cluster.name),
    })
  }

/**
 * Renders a script that unpins the images of a removed hosted cluster, so that the kubelet can
 * delete them when it needs the space.
 */
export const renderUnpinHostedImagesScript = (clusterName: string): string =>
  renderImportScript({ pinned: [], owner: hostedImageOwner(clusterName) })
