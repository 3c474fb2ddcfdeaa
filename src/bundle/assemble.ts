import { rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { runsHere } from '../base/processor.js'
import { problemError } from '../model/problem.js'
import { readBase } from './base-layers.js'
import type { ReadyBundle } from './bundle.js'
import { unpackDebian } from './debian-packages.js'
import { keyOf } from './digest.js'
import { withImageStore } from './image-store.js'
import {
  type Content,
  contentOnBase,
  contentWithDebian,
  makeImage,
  programsOfImage,
  readImage,
} from './images.js'
import { makeLayer, programVersions, snapshotPath } from './layer.js'
import { readLinkage } from './linkage.js'
import type { ImagePin } from './pins.js'
import type { Programs, ProgramsWork } from './programs.js'
import { type Amount, shownStep } from './progress.js'
import { contentKey, digestsOfObjects } from './ready.js'
import { rootfsLabel } from './rootfs.js'
import { together } from './together.js'
import type { Desired } from './wanted.js'

/** The packages with the files that images take from Debian. */
const imagePackages = ['nftables', 'conntrack', 'netbase']

/**
 * Creates what the disks of machines are made of: the images, containerd's directory and the layer.
 * Runs while the programs and the root file system arrive in the cache, and starts each part as
 * soon as its own inputs are there. Abort it if one of them will not arrive. Without `forLab`, it
 * needs no root file system and leaves out containerd's directory. `previous` is an earlier bundle
 * with the same programs. Its root file system and its images with the same names are used again,
 * because new ones need a Debian mirror.
 */
export const assemble = async (
  { kubernetesVersion, optional = [], kubernetesDigest }: Desired,
  { source, labels: programs }: Programs,
  work: ProgramsWork,
  {
    forLab = true,
    previous,
  }: { forLab?: boolean; previous?: Pick<ReadyBundle, 'rootfs' | 'images'> | undefined } = {},
): Promise<ReadyBundle> => {
  const { cache, dir, pins, emit, options } = work
  const labelsOf = (names: Iterable<string>): string[] =>
    [...new Set([...names].map((name) => labelOf(programs, name)))].sort()

  const pathOf = (name: string): string => join(cache.place(labelOf(programs, name)), name)
  const debian = previous?.rootfs ? labelAbove(previous.rootfs) : rootfsLabel(pins.debian)
  const rootfs = join(cache.place(debian), 'root')
  const inputs = [...labelsOf(programs.keys()), ...(forLab ? [debian] : [])]

  /** An artefact that is made of others. */
  const part = (
    name: string,
    recipe: unknown,
    needs: string[],
    make: (out: string, signal: AbortSignal) => Promise<void>,
  ) => {
    const label = `${name}-${keyOf(recipe, needs)}`

    const produce = async (signal: AbortSignal): Promise<void> => {
      await cache.waitFor(
        needs.filter((one) => inputs.includes(one)),
        signal,
      )
      await cache.produce(label, (out) => make(out, signal), { ...options, signal })
    }

    return { label, produce }
  }

  // The programs of a version that is not pinned are already in the cache. All others are static.
  const linkages = new Map(
    await Promise.all(
      (pins.unpinned?.release.programs ?? []).map(
        async (name) => [name, await readLinkage(pathOf(name))] as const,
      ),
    ),
  )

  const imageOf = (pin: ImagePin) => {
    const same = previous?.images.find(({ reference }) => reference === pin.reference)
    if (same) return { label: labelAbove(same.archive), produce: async (): Promise<void> => {} }

    const linkage = linkages.get(pin.program)
    const needsDebian = pin.debian !== undefined || linkage?.loader !== undefined
    const below =
      [...pins.releases, pins.unpinned?.release]
        .find((one) => one?.baseOf?.includes(pin.program))
        ?.programs.slice(0, 1) ?? []
    const needs = [
      ...labelsOf([...programsOfImage(pin), ...below]),
      ...(needsDebian ? [debian] : []),
    ]

    return part(`image-${pin.program}`, pin, needs, async (out, signal) => {
      const make = (content: Content): Promise<void> => makeImage(out, pin, pins.processor, content)
      const base = below[0] === undefined ? undefined : await readBase(dirname(pathOf(below[0])))
      const onBase = base && contentOnBase(pin, pathOf, base, linkage)
      if (onBase) return await make(onBase)
      if (needsDebian && !runsHere(pins.processor)) {
        throw problemError('image-needs-debian', {
          image: pin.reference,
          processor: pins.processor,
        })
      }

      // The root file system has no ipset.
      if (!needsDebian || (cache.find(debian) && !pin.iptables)) {
        return await make(await contentWithDebian(pin, pathOf, rootfs, linkage))
      }

      const unpacked = join(out, 'debian')

      const download = (amount: Amount): Promise<void> => {
        const { packages = imagePackages } = pin
        amount(0, packages.length, 'packages', packages.join(', '))
        return unpackDebian(pins.debian.suite, packages, unpacked, { signal })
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
        await unpackDebian(pins.debian.suite, ['libc6'], unpacked, { signal })
      }

      await make(await contentWithDebian(pin, pathOf, unpacked, linkage))
      await rm(unpacked, { recursive: true })
    })
  }

  const images = pins.images.map(imageOf)
  const imageLabels = images.map(({ label }) => label)

  const unpack = (out: string, signal: AbortSignal, amount: Amount): Promise<void> =>
    withImageStore(out, pathOf, signal, async (add) => {
      let done = 0

      // Before all inputs are there, the time left would be that of other steps.
      const show = (): void => {
        if (inputs.every(cache.find)) amount(done, images.length, 'images')
      }

      const addWhenMade = async (label: string, each: AbortSignal): Promise<void> => {
        await cache.waitFor([label], each)
        await add((await readImage(cache.place(label))).archive, each)
        done++
        show()
      }

      await together(signal, (each) => [
        cache.waitFor(inputs, each).then(show),
        ...imageLabels.map((label) => addWhenMade(label, each)),
      ])
    })

  const store = part('store', imageLabels, labelsOf(['containerd', 'ctr']), (out, signal) =>
    shownStep(
      emit,
      'bundle/images',
      'container images',
      (amount) => unpack(out, signal, amount),
      signal,
    ),
  )

  const versions = programVersions(pins)
  const installed = labelsOf(Object.values(pins.install).flat())
  const layer = part(
    'layer',
    [pins.install, versions, ...(forLab ? [] : ['for hosts'])],
    installed,
    (out, signal) => makeLayer(out, pins, pathOf, { forLab, signal }),
  )

  const parts = [...images, ...(forLab ? [store] : []), layer]
  await together(options.signal, (signal) => [
    cache.waitFor(inputs, signal),
    ...parts.map(({ produce }) => produce(signal)),
  ])

  return {
    kubernetesVersion,
    processor: pins.processor,
    versions,
    source,
    optional,
    ...(kubernetesDigest ? { kubernetesDigest } : {}),
    ...(forLab ? { rootfs, containerd: join(cache.place(store.label), 'root') } : {}),
    layer: join(cache.place(layer.label), 'root'),
    binaries: Object.fromEntries([...programs.keys()].map((name) => [name, pathOf(name)])),
    images: await Promise.all(imageLabels.map((label) => readImage(cache.place(label)))),
    ...(forLab ? { emptyEtcdSnapshot: join(cache.place(layer.label), 'root', snapshotPath) } : {}),
    digest: await contentKey(pins, dir),
    objects: await digestsOfObjects(cache.root, [...inputs, ...parts.map(({ label }) => label)]),
  }
}

/** Label of the artefact that directly contains this path. */
export const labelAbove = (path: string): string => basename(dirname(path))

const labelOf = (programs: Programs['labels'], name: string): string => {
  const label = programs.get(name)
  if (!label) throw new Error(`the bundle needs ${name}, but no pin provides it`)
  return label
}
