// `quorate bundle import`: loads an exported archive into the local cache. The archive contains
// build artefacts ("objects", each in objects/LABEL) and "ready files", each of which describes one
// complete bundle.

import { stat } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { canRunLocally, supportedArchitectures, toGoArch } from '../base/architecture.js'
import { combineProblems, ProblemError, problemError } from '../model/problem.js'
import { type ArchiveIndex, readBundleArchive } from './archive-index.js'
import type { ReadyBundle } from './bundle.js'
import { canBuildBundle, toBundleSpec } from './bundle-spec.js'
import { type Cache, type ProduceOptions, syncTree } from './cache.js'
import { convertBundle } from './convert-bundle.js'
import type { ArchiveOptions } from './export.js'
import { listLabOnlyLabels } from './lab-rootfs.js'
import { recordOwners } from './manifest.js'
import { pinsDir as defaultPinsDir } from './pins.js'
import { shownStep } from './progress.js'
import { isCurrentReadyFile, listBundlePaths, readObjectDigests, writeReadyFile } from './ready.js'
import { asDiskFull, requireSpace } from './space.js'
import { parseStoredBundle } from './stored-bundle.js'
import { runTar } from './tar-command.js'
import { verifyObjects } from './verify.js'

/** Only the first few mismatches are reported. */
const maxReportedProblems = 20

/**
 * Imports an archive into the cache. Everything is unpacked into a temporary directory and compared
 * with its digests first; if anything differs, nothing is imported. Afterwards `ensureBundle`
 * finds the bundle without Go and without a network. The bundles of other versions of quorate are
 * converted (`convertBundle`). Without `forLab`, it needs no root: the parts that only labs need
 * are left out, and the other files belong to the user. Throws cache-disk-full, digest-mismatch
 * (several as an AggregateError), invalid-bundle-archive.
 */
export const importBundle = async (
  file: string,
  {
    cache,
    pinsDir,
    emit,
    signal,
    forLab: mayHaveLabs = true,
  }: ArchiveOptions & { forLab?: boolean },
): Promise<{ items: number }> => {
  const path = resolve(file)
  const index = await readBundleArchive(path, signal)
  const architecture = toGoArch(index.arch)
  if (!supportedArchitectures.includes(architecture)) {
    throw problemError('invalid-bundle-archive', {
      path,
      reason: `it is for the architecture ${architecture}`,
    })
  }

  const forLab = mayHaveLabs && canRunLocally(architecture)

  const readyFiles = Object.entries(index.ready).map(([name, content]) => {
    const bundle = parseReadyFile(content, index, path, architecture)
    return [name, forLab ? bundle : withoutLabParts(bundle)] as const
  })
  const isCurrent = await Promise.all(
    readyFiles.map(([name, bundle]) => isCurrentReadyFile(name, bundle, pinsDir)),
  )
  const currentBundles = readyFiles.filter((_, i) => isCurrent[i])
  const outdatedBundles = readyFiles
    .map(([, bundle]) => bundle)
    .filter((bundle, i) => !isCurrent[i] && canBuildBundle(toBundleSpec(bundle)))
  if (currentBundles.length + outdatedBundles.length === 0) {
    const reason = `it holds Kubernetes ${index.kubernetesVersion}, which this version of quorate does not offer`
    throw problemError('invalid-bundle-archive', { path, reason })
  }

  const labObjectLabels = (await listLabOnlyLabels(pinsDir)).filter(
    (label) => forLab && label in index.objects,
  )
  const importedBundles = [...currentBundles.map(([, bundle]) => bundle), ...outdatedBundles]
  const bundleLabels = importedBundles.flatMap((bundle) => Object.keys(bundle.objects))
  const labels = [...new Set([...bundleLabels, ...labObjectLabels])].sort()

  const { size } = await stat(path)
  await requireSpace(cache.root, size)

  const options: ProduceOptions = {
    ...(signal ? { signal } : {}),
    waiting: (holder) =>
      emit({ type: 'note', level: 'info', text: `waiting for another import: ${holder}` }),
  }

  const extractAndAdopt = async (scratchDir: string): Promise<void> => {
    const excludeFlags = Object.keys(index.objects)
      .filter(isOnlyForLabs)
      .map((label) => `--exclude=objects/${label}`)
    const tarFlags = forLab ? ['--same-owner'] : ['--no-same-owner', '--no-xattrs', ...excludeFlags]
    await shownStep(emit, 'bundle/import', 'archive', (reportProgress) =>
      runTar(
        [...tarFlags, '-p', '-xf', path, '-C', scratchDir, 'objects'],
        size,
        reportProgress,
        signal,
      ),
    )

    const objects = Object.fromEntries(labels.map((label) => [label, index.objects[label] ?? '']))
    const objectsDir = join(scratchDir, 'objects')

    const problems = await verifyObjects({
      at: objectsDir,
      objects,
      emit,
      anyOwner: !forLab,
      ...(signal ? { signal } : {}),
    })

    if (problems.length > 0) throw combineProblems(problems.slice(0, maxReportedProblems))

    if (!forLab) for (const label of labels) await recordOwners(join(objectsDir, label))
    await syncTree(scratchDir)
    await moveIntoCache(cache, objectsDir, labels, currentBundles, options)
  }

  try {
    await cache.scratch('import', extractAndAdopt, options)

    for (const bundle of outdatedBundles) {
      await convertBundle(
        bundle,
        path,
        { cache, dir: pinsDir ?? defaultPinsDir, emit, options },
        { forLab: forLab && canRunLocally(bundle.processor) },
      )
    }
  } catch (error) {
    throw asDiskFull(error, `the bundle in ${cache.root}`)
  }

  if (!forLab && Object.keys(index.objects).some(isOnlyForLabs)) {
    emit({
      type: 'note',
      level: 'info',
      text: `imported for existing hosts. For a lab, import the archive ${canRunLocally(architecture) ? 'again as root' : `on Linux with ${architecture}`}`,
    })
  }

  return { items: labels.length }
}

/**
 * The root file systems and containerd's directory, whose files have several owners, and Debian's
 * packages.
 */
const isOnlyForLabs = (label: string): boolean => /^(rootfs|store|packages)-/.test(label)

const withoutLabParts = ({
  rootfs: _,
  containerd: __,
  objects,
  ...rest
}: ReadyBundle): ReadyBundle => ({
  ...rest,
  objects: Object.fromEntries(Object.entries(objects).filter(([label]) => !isOnlyForLabs(label))),
})

/**
 * Parses a ready file of an archive. The archive must contain its objects, and its paths must be
 * below them.
 */
const parseReadyFile = (
  content: string,
  { objects }: ArchiveIndex,
  path: string,
  architecture: string,
): ReadyBundle => {
  const refuse = (reason: string, cause?: unknown): never => {
    throw problemError('invalid-bundle-archive', { path, reason }, { cause })
  }

  try {
    const bundle = parseStoredBundle(content, architecture)
    const unlisted = Object.keys(bundle.objects).find((label) => !(label in objects))
    if (unlisted) return refuse(`it does not hold ${unlisted}`)

    const unsafePath = listBundlePaths(bundle).find(
      (candidate) =>
        !/^objects\/[^/.]+\//.test(candidate) ||
        candidate.split('/').includes('..') ||
        !((candidate.split('/')[1] ?? '') in bundle.objects),
    )
    if (unsafePath) return refuse(`the path "${unsafePath}" in its index`)

    return bundle
  } catch (error) {
    if (error instanceof ProblemError) throw error
    return refuse('its index is damaged', error)
  }
}

/**
 * Moves verified objects into the cache, and writes the ready files last. If the process is killed
 * in between, it leaves finished objects but no bundle that counts as complete.
 */
const moveIntoCache = async (
  cache: Cache,
  objectsDir: string,
  labels: readonly string[],
  bundles: readonly (readonly [name: string, bundle: ReadyBundle])[],
  options: ProduceOptions,
): Promise<void> => {
  for (const label of labels) await cache.adopt(label, join(objectsDir, label), options)
  for (const [name, bundle] of bundles) {
    // Read the digests again: an object that was already cached is kept, and may have other
    // timestamps and so another digest.
    const objects = await readObjectDigests(cache.root, Object.keys(bundle.objects))
    await writeReadyFile(cache.root, name, { ...bundle, objects })
  }
}
