// The last stage of a bundle build: turns the binaries into container images, a pre-filled
// /var/lib/containerd (the "store") and the file tree for machines (the "layer"). Each is an
// artefact in the cache, where its label is its directory name. Pins are the entries of
// bundle.yaml.

import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { canRunLocally } from '../base/architecture.js'
import { completeVersions } from '../config/component-versions.js'
import { problemError } from '../model/problem.js'
import { readBaseImage } from './base-layers.js'
import type { BinaryLocations, BundleBuildContext } from './binaries.js'
import type { ReadyBundle } from './bundle.js'
import { type BundleSpec, getBundleEtcdMinor } from './bundle-spec.js'
import { computeCacheKey } from './cache-key.js'
import { unpackDebian } from './debian-packages.js'
import { withImageStore } from './image-store.js'
import {
  buildPinnedImage,
  collectContentFromDebian,
  collectContentOnBase,
  type ImageFilesAndLayers,
  listImageBinaries,
  readImageDescription,
} from './images.js'
import { buildMachineLayer, getBinaryVersions, snapshotPath } from './layer.js'
import { readLinkage } from './linkage.js'
import type { ImagePin } from './pins.js'
import { type ReportAmount, shownStep } from './progress.js'
import { contentKey, readObjectDigests } from './ready.js'
import { rootfsLabel } from './rootfs.js'
import { runTaskGroup } from './task-group.js'

/** The packages with the files that images take from Debian. */
const imagePackages = ['nftables', 'conntrack', 'netbase']

/**
 * Runs while the binaries and the root file system are still being added to the cache, and starts
 * each artefact as soon as its inputs exist. The caller must abort it if an input fails.
 *
 * Without `forLab`, it needs no root file system and omits the store. `previous` is an earlier
 * bundle with the same binaries. Its root file system and matching images are reused, because
 * building new ones needs a Debian mirror.
 */
export const assembleBundle = async (
  { kubernetesVersion, optional = [], kubernetesDigest, componentVersions }: BundleSpec,
  { source, labels: binaryLabels, downloadDigests = {} }: BinaryLocations,
  context: BundleBuildContext,
  {
    forLab = true,
    previous,
  }: { forLab?: boolean; previous?: Pick<ReadyBundle, 'rootfs' | 'images'> | undefined } = {},
): Promise<ReadyBundle> => {
  const { cache, dir, pins, emit, options } = context
  const getLabels = (names: Iterable<string>): string[] =>
    [...new Set([...names].map((name) => getBinaryLabel(binaryLabels, name)))].sort()

  const getBinaryPath = (name: string): string =>
    join(cache.getPath(getBinaryLabel(binaryLabels, name)), name)
  const debianLabel = previous?.rootfs ? getParentLabel(previous.rootfs) : rootfsLabel(pins.debian)
  const rootfs = join(cache.getPath(debianLabel), 'root')
  const inputs = [...getLabels(binaryLabels.keys()), ...(forLab ? [debianLabel] : [])]

  /** Defines a cached artefact that is built from other artefacts. */
  const defineArtefact = (
    name: string,
    recipe: unknown,
    dependencies: string[],
    build: (outDir: string, signal: AbortSignal) => Promise<void>,
  ) => {
    const label = `${name}-${computeCacheKey(recipe, dependencies)}`

    const produce = async (signal: AbortSignal): Promise<void> => {
      await cache.waitFor(
        dependencies.filter((dependency) => inputs.includes(dependency)),
        signal,
      )
      await cache.produce(label, (outDir) => build(outDir, signal), { ...options, signal })
    }

    return { label, produce }
  }

  // Only the binaries of a Kubernetes version that quorate does not pin can need shared libraries.
  // They are already cached, so their ELF headers can be read now.
  const linkages = new Map(
    await Promise.all(
      (pins.unpinned?.release.programs ?? []).map(
        async (name) => [name, await readLinkage(getBinaryPath(name))] as const,
      ),
    ),
  )

  const defineImage = (pin: ImagePin) => {
    const previousImage = previous?.images.find(({ reference }) => reference === pin.reference)
    if (previousImage) {
      return {
        label: getParentLabel(previousImage.archive),
        produce: async (): Promise<void> => {},
      }
    }

    const linkage = linkages.get(pin.program)
    const needsDebian = pin.debian !== undefined || linkage?.loader !== undefined
    const baseRelease = [...pins.releases, pins.unpinned?.release].find((release) =>
      release?.baseOf?.includes(pin.program),
    )
    const baseBinaries = baseRelease?.programs.slice(0, 1) ?? []
    const dependencies = [
      ...getLabels([...listImageBinaries(pin), ...baseBinaries]),
      ...(needsDebian ? [debianLabel] : []),
    ]

    return defineArtefact(`image-${pin.program}`, pin, dependencies, async (outDir, signal) => {
      const build = (content: ImageFilesAndLayers): Promise<void> =>
        buildPinnedImage(outDir, pin, pins.processor, content)

      // First choice: build on the official image, which needs no Debian packages.
      const base =
        baseBinaries[0] === undefined
          ? undefined
          : await readBaseImage(dirname(getBinaryPath(baseBinaries[0])))
      const contentOnBase = base && collectContentOnBase(pin, getBinaryPath, base, linkage)
      if (contentOnBase) return await build(contentOnBase)
      if (needsDebian && !canRunLocally(pins.processor)) {
        throw problemError('image-needs-debian', {
          image: pin.reference,
          processor: pins.processor,
        })
      }

      // Second choice: take any Debian files from the lab's root file system. That does not work
      // for an iptables image, because the root file system has no ipset.
      if (!needsDebian || (cache.find(debianLabel) && !pin.iptables)) {
        return await build(await collectContentFromDebian(pin, getBinaryPath, rootfs, linkage))
      }

      // Otherwise, download and unpack the Debian packages.
      const debianDir = join(outDir, 'debian')

      const download = (reportProgress: ReportAmount): Promise<void> => {
        const { packages = imagePackages } = pin
        reportProgress(0, packages.length, 'packages', packages.join(', '))
        return unpackDebian(pins.debian.suite, packages, debianDir, { signal })
      }

      if (pin.debian) {
        await shownStep(
          emit,
          pin.packages ? `bundle/debian/${pin.program}` : 'bundle/debian',
          'Debian packages for images',
          download,
          signal,
        )
      } else {
        await unpackDebian(pins.debian.suite, ['libc6'], debianDir, { signal })
      }

      await build(await collectContentFromDebian(pin, getBinaryPath, debianDir, linkage))
      await rm(debianDir, { recursive: true })
    })
  }

  const images = pins.images.map(defineImage)
  const imageLabels = images.map(({ label }) => label)

  const unpackImages = (
    outDir: string,
    signal: AbortSignal,
    reportProgress: ReportAmount,
  ): Promise<void> =>
    withImageStore(outDir, getBinaryPath, signal, async (add) => {
      let addedCount = 0

      // Show progress only once all inputs exist. Before that, the time estimate would measure
      // other steps.
      const showProgress = (): void => {
        if (inputs.every(cache.find)) reportProgress(addedCount, images.length, 'images')
      }

      const addWhenBuilt = async (label: string, taskSignal: AbortSignal): Promise<void> => {
        await cache.waitFor([label], taskSignal)
        await add((await readImageDescription(cache.getPath(label))).archive, taskSignal)
        addedCount++
        showProgress()
      }

      await runTaskGroup(signal, (taskSignal) => [
        cache.waitFor(inputs, taskSignal).then(showProgress),
        ...imageLabels.map((label) => addWhenBuilt(label, taskSignal)),
      ])
    })

  const store = defineArtefact(
    'store',
    imageLabels,
    getLabels(['containerd', 'ctr']),
    (outDir, signal) =>
      shownStep(
        emit,
        'bundle/images',
        'container images',
        (reportProgress) => unpackImages(outDir, signal, reportProgress),
        signal,
      ),
  )

  const versions = getBinaryVersions(pins)
  const installedLabels = getLabels(Object.values(pins.install).flat())
  const layer = defineArtefact(
    'layer',
    [pins.install, versions, ...(forLab ? [] : ['for hosts'])],
    installedLabels,
    (outDir, signal) => buildMachineLayer(outDir, pins, getBinaryPath, { forLab, signal }),
  )

  const artefacts = [...images, ...(forLab ? [store] : []), layer]
  await runTaskGroup(options.signal, (signal) => [
    cache.waitFor(inputs, signal),
    ...artefacts.map(({ produce }) => produce(signal)),
  ])

  return {
    kubernetesVersion,
    processor: pins.processor,
    versions,
    source,
    optional,
    componentVersions: completeVersions(componentVersions, getBundleEtcdMinor({ optional })),
    ...(kubernetesDigest ? { kubernetesDigest } : {}),
    ...(Object.keys(downloadDigests).length > 0 ? { downloadDigests } : {}),
    ...(forLab ? { rootfs, containerd: join(cache.getPath(store.label), 'root') } : {}),
    layer: join(cache.getPath(layer.label), 'root'),
    binaries: Object.fromEntries(
      [...binaryLabels.keys()].map((name) => [name, getBinaryPath(name)]),
    ),
    images: await Promise.all(
      imageLabels.map((label) => readImageDescription(cache.getPath(label))),
    ),
    ...(forLab
      ? { emptyEtcdSnapshot: join(cache.getPath(layer.label), 'root', snapshotPath) }
      : {}),
    digest: await contentKey(pins, dir),
    objects: await readObjectDigests(cache.root, [
      ...inputs,
      ...artefacts.map(({ label }) => label),
    ]),
  }
}

/** Label of the artefact that directly contains this path. */
export const getParentLabel = (path: string): string => basename(dirname(path))

const getBinaryLabel = (binaryLabels: BinaryLocations['labels'], name: string): string => {
  const label = binaryLabels.get(name)
  if (!label) throw new Error(`the bundle needs ${name}, but no pin provides it`)
  return label
}
