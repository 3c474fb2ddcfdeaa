// Decides which binaries and images of a bundle a machine needs. The bundle's "layer" is its
// directory tree of binaries, and a "part" is the subset for one machine role. A "stamp" is a
// marker file that records which bundle a machine has.

import { readdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Bundle } from '../../../bundle/bundle.js'
import type { Machine } from '../../../machine/machine.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import {
  type BundlePart,
  getBundlePart,
  isNodePart,
  keepsBinary,
  listRemovedBinaries,
  listSameBuildStamps,
  needsBinary,
} from '../../../steps/binaries.js'
import { adoptedStamp, stampPath } from '../../../steps/stamp.js'
import type { Staging } from './staging.js'

const versionsPath = '/usr/local/share/quorate/versions'

type Versions = Readonly<Record<string, string>>

export const readInstalledVersions = async (machine: Machine): Promise<Versions> => {
  const text = (await machine.read(versionsPath)) ?? ''
  const lines = text.split('\n').filter((line) => line.includes(' '))
  return Object.fromEntries(lines.map((line) => line.split(' ') as [string, string]))
}

/** Returns the files that machines can get, relative to the layer. */
export const listLayerFiles = async (layer: string): Promise<string[]> => {
  const entries = await readdir(layer, { recursive: true, withFileTypes: true })

  // The versions file is written for each machine, because some get only a subset of the binaries.
  return entries
    .filter((entry) => entry.isFile() && entry.name !== 'versions')
    .map((entry) => join(entry.parentPath, entry.name).slice(layer.length + 1))
}

/** Images of static pods. Workers do not need them, and they are half of all images. */
const controlPlaneImages = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']

const selectImages = (cluster: Cluster, { images }: Bundle, part: BundlePart): Bundle['images'] => {
  if (!isNodePart(part)) return []

  // The bundle's kube-proxy has the name of the official image, but only the nftables tools. So
  // skip it if the cluster keeps the kube-proxy from before its takeover.
  const skippedNames = [
    ...(part === 'control-plane' ? [] : controlPlaneImages),
    ...(cluster.keep?.kubeProxy ? ['kube-proxy'] : []),
  ]
  return images.filter(({ archive }) => !skippedNames.includes(basename(archive, '.tar')))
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

/** How a machine differs from its part of a bundle. Paths are relative to the layer. */
export interface MissingParts {
  binaries: string[]
  /** Installed binaries that are removed instead of replaced. */
  removedBinaries: string[]
  /** The versions that the machine has after the installation. */
  versions: Versions
  /** All images that the machine needs. */
  requiredImages: Bundle['images']
  /** Those that it does not have under their reference. */
  images: Bundle['images']
  /** Those that it has, but has not used since it got another version of their binary. */
  unusedImages: Bundle['images']
  isAdopted: boolean
}

export const findMissingParts = async (
  cluster: Cluster,
  spec: MachineSpec,
  { machine, bundle }: { machine: Machine; bundle: Bundle },
  staging: Pick<Staging, 'images'>,
): Promise<MissingParts> => {
  const part = getBundlePart(spec)
  const [layerFiles, stamp, versions, adoptionStamp] = await Promise.all([
    part === 'none' ? [] : listLayerFiles(bundle.layer),
    machine.read(stampPath('bundle')),
    readInstalledVersions(machine),
    machine.read(adoptedStamp),
  ])
  const isAdopted = adoptionStamp !== undefined

  // A node that has the etcd tools keeps them up to date: its member may be about to leave.
  const hasEtcdTool = (name: string): boolean =>
    isNodePart(part) && name.startsWith('etcd') && name in versions
  const comesFromBundle = (name: string): boolean =>
    (needsBinary(part, name) || hasEtcdTool(name)) && !keepsBinary(spec, name)

  const files = layerFiles.filter((path) => comesFromBundle(basename(path)))
  const removedNames = listRemovedBinaries(part, versions, bundle.versions)
  const requiredImages = selectImages(cluster, bundle, part)

  const hasImage = ({ reference, digest }: Bundle['images'][number]): boolean =>
    staging.images.get(reference)?.digest === digest
  const changesVersion = ({ archive }: Bundle['images'][number]): boolean =>
    versions[basename(archive, '.tar')] !== bundle.versions[basename(archive, '.tar')]

  return {
    binaries: await selectBinariesToUpload(cluster, spec, bundle, files, { stamp, versions }),
    removedBinaries: layerFiles.filter((path) => removedNames.includes(basename(path))),
    versions: Object.fromEntries([
      ...Object.entries(versions).filter(([name]) => !removedNames.includes(name)),
      ...Object.entries(bundle.versions).filter(([name]) => comesFromBundle(name)),
    ]),
    requiredImages,
    // An adopted node keeps its images: its pods may need files that the bundle's image of the same
    // name does not have.
    images: requiredImages.filter((image) =>
      isAdopted ? !staging.images.has(image.reference) : !hasImage(image),
    ),
    unusedImages: requiredImages.filter(hasImage).filter(changesVersion),
    isAdopted,
  }
}
