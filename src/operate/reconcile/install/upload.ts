// Uploads binaries and container images from the bundle to machines. A "stamp" is a marker file
// that records which bundle a machine has. Pinned images are protected from the kubelet's garbage
// collection.

import { basename } from 'node:path'
import type { Bundle } from '../../../bundle/ensure.js'
import { formatVersions } from '../../../bundle/layer.js'
import { hostedImages } from '../../../features/hosted/render/names.js'
import { hostedImageOwner } from '../../../features/hosted/steps/images.js'
import type { Fleet } from '../../../machine/fleet.js'
import { guestScript } from '../../../machine/guest-script.js'
import { retryAfterPackageLock } from '../../../machine/package-lock.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import {
  formatBundleStamp,
  getBundlePart,
  isNodePart,
  listSufficientStamps,
  mixedBundleStamp,
  uploadDir,
  uploadStamp,
} from '../../../steps/binaries.js'
import { readEvictionThreshold } from '../../../steps/eviction-threshold.js'
import { stampPath } from '../../../steps/stamp.js'
import { listArchiveTransfers, sendAndImport, toImportParameters } from './import-images.js'
import { findMissingParts, listLayerFiles, readInstalledVersions } from './missing-parts.js'
import { installPackages } from './packages.js'
import { discardUsedPreparation } from './prepared-upload.js'
import { type Recipient, sendFiles } from './send-files.js'
import { listBinaryTransfers, observeStaging, planStaging, resetStaging } from './staging.js'
import { containerdDir, requireUploadSpace } from './upload-space.js'

/** Shows the files of a machine's upload as the progress of its step. */
export const createUploadProgress = (
  machine: string,
  emit: Emit,
): { expect: (parts: number) => void; report: (note: string) => void } => {
  let done = 0
  let total = 0

  const step = `machines/upload/${machine}`
  return {
    expect: (parts) => {
      total += parts
    },
    report: (note) =>
      emit({ type: 'step.progress', step, machine, done: done++, total, unit: 'parts', note }),
  }
}

/**
 * Returns a function that uploads the missing parts of the bundle to a machine: Debian packages,
 * binaries and images. Binaries wait in a staging directory until a later step installs them.
 * What an interrupted upload or `upgrade --prepare` has left is verified, and not sent again.
 */
export const createBundleUploader =
  (cluster: Cluster, fleet: Fleet, bundle: Bundle, emit: Emit, signal?: AbortSignal) =>
  async (name: string): Promise<void> => {
    const machine = fleet.machine(name)
    const spec = getMachineByName(cluster.machines, name)
    const part = getBundlePart(spec)
    const stamp = formatBundleStamp(bundle.digest, part, spec.keep !== undefined)
    const { expect, report } = createUploadProgress(name, emit)
    const recipient = { machine, bundle, emit, signal, report }

    expect(1)
    report('Debian packages')
    const install = (): Promise<void> => installPackages(cluster, fleet, spec, emit, signal)
    await retryAfterPackageLock(machine, install, { signal })

    // If the bundle is already installed, only a package was missing, for example after a change
    // from haproxy to nginx.
    const installedStamp = (await machine.read(stampPath('bundle'))) ?? ''
    if (listSufficientStamps(bundle.digest, spec).includes(installedStamp)) return

    const staging = await observeStaging(machine)
    const missing = await findMissingParts(cluster, spec, recipient, staging)
    const binaries = await planStaging(recipient, staging, uploadDir, missing.binaries)
    await resetStaging(machine, binaries)

    const pinned = missing.requiredImages.map((image) => image.reference)
    const images = { images: missing.images, pinned, owner: 'quorate' }
    const binaryTransfers = listBinaryTransfers(bundle, binaries)
    const archiveTransfers = listArchiveTransfers(staging, images)

    // An adopted node can be nearly full, and all nodes get their files before the first change. So
    // stay clear of the kubelet's eviction threshold.
    const evictionThreshold =
      missing.isAdopted && isNodePart(part)
        ? await readEvictionThreshold(cluster, spec, machine, containerdDir)
        : 0
    await requireUploadSpace(machine, binaryTransfers, archiveTransfers, evictionThreshold)

    expect(binaryTransfers.length + archiveTransfers.length)
    await sendAndImport(recipient, staging, images, binaryTransfers)
    await discardUsedPreparation(recipient, staging)

    const removedPaths = missing.removedBinaries.map((path) => `/${path}\n`)
    await machine.write([
      { path: `${uploadDir}/versions`, content: formatVersions(missing.versions) },
      { path: `${uploadDir}/remove`, content: removedPaths.join('') },
    ])
    await machine.write([{ path: uploadStamp, content: stamp, mode: 0o600 }])
  }

/**
 * Uploads only the named binaries of the bundle. guest/install/install-binaries.sh then replaces
 * the installed ones with them.
 */
export const uploadSelectedBinaries = async (
  recipient: Recipient,
  names: readonly string[],
): Promise<void> => {
  const { machine, bundle } = recipient
  const [layerFiles, installed, staging] = await Promise.all([
    listLayerFiles(bundle.layer),
    readInstalledVersions(machine),
    observeStaging(machine),
  ])

  const paths = layerFiles.filter((path) => names.includes(basename(path)))
  const binaries = await planStaging(recipient, staging, uploadDir, paths)
  await resetStaging(machine, binaries)

  const transfers = listBinaryTransfers(bundle, binaries)
  await requireUploadSpace(machine, transfers, [])
  await sendFiles(recipient, transfers, staging)

  const uploadedVersions = Object.entries(bundle.versions).filter(([name]) => names.includes(name))
  const versions = formatVersions({ ...installed, ...Object.fromEntries(uploadedVersions) })
  await machine.write([{ path: `${uploadDir}/versions`, content: versions }])
  await machine.write([{ path: uploadStamp, content: mixedBundleStamp, mode: 0o600 }])
}

/** Uploads only the named images of the bundle. Pods that start afterwards use them. */
export const uploadImages = async (
  recipient: Recipient,
  names: readonly string[],
): Promise<void> => {
  const { machine, bundle } = recipient
  const staging = await observeStaging(machine)
  const selected = bundle.images.filter(({ archive }) => names.includes(basename(archive, '.tar')))
  const images = selected.filter(
    ({ reference, digest }) => staging.images.get(reference)?.digest !== digest,
  )

  const { stdout } = await machine.sh(
    `ctr --namespace k8s.io images ls -q 'labels."quorate"==bundle'`,
    { timeoutMs: 30_000 },
  )
  const alreadyPinned = stdout.split('\n').filter(Boolean)
  const pinned = [...new Set([...alreadyPinned, ...selected.map((image) => image.reference)])]

  const request = { images, pinned, owner: 'quorate' }
  const transfers = listArchiveTransfers(staging, request)
  await requireUploadSpace(machine, [], transfers)
  await machine.write([{ path: stampPath('bundle'), content: mixedBundleStamp, mode: 0o600 }])

  await sendAndImport(recipient, staging, request)
}

/**
 * Uploads the images of a hosted control plane to a node of its host cluster. Images that the node
 * has are only pinned.
 */
export const uploadHostedImages = async (cluster: Cluster, recipient: Recipient): Promise<void> => {
  const { machine, bundle } = recipient
  const pinned = Object.values(hostedImages(cluster))
  const staging = await observeStaging(machine)
  const images = bundle.images.filter(
    ({ reference }) => pinned.includes(reference) && !staging.images.has(reference),
  )

  const request = { images, pinned, owner: hostedImageOwner(cluster.name) }
  const transfers = listArchiveTransfers(staging, request)
  await requireUploadSpace(machine, [], transfers)

  await sendAndImport(recipient, staging, request)
}

/**
 * Renders a script that unpins the images of a removed hosted cluster, so that the kubelet can
 * delete them when it needs the space.
 */
export const renderUnpinHostedImagesScript = (clusterName: string): string =>
  guestScript(
    'install/import-images.sh',
    toImportParameters({ pinned: [], owner: hostedImageOwner(clusterName) }),
  )
