// Makes a bundle that another quorate version exported usable by this one. Binaries that still have
// the version in bundle.yaml (the pins) are reused, and the others are fetched. A label is the name
// of an artefact's directory in the cache.

import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'
import { assembleBundle } from './assemble.js'
import { type BundleBuildContext, selectProjects, withBinaries } from './binaries.js'
import type { ReadyBundle } from './bundle.js'
import { toBundleSpec } from './bundle-spec.js'
import { chooseSources } from './choose-source.js'
import { getBinaryVersions } from './layer.js'
import { ensurePauseBinary } from './pause.js'
import { type Pins, readSelectedPins } from './pins.js'
import { contentKey, readReadyBundle, readyKey, writeReadyBundle } from './ready.js'
import { ensureRootfs, rootfsLabel } from './rootfs.js'
import { sameBinariesAs } from './same-binaries.js'

/** The binaries of a bundle that have the pinned version, each with the label of its artefact. */
export const findReusableBinaries = (
  { versions, binaries }: Pick<ReadyBundle, 'versions' | 'binaries'>,
  pins: Pins,
): Map<string, string> => {
  const labels = new Map<string, string>()
  for (const [name, version] of Object.entries(getBinaryVersions(pins))) {
    const label = binaries[name]?.split('/')[1]
    if (label && versions[name] === version) labels.set(name, label)
  }

  return labels
}

/**
 * Downloads or compiles only the projects that these binaries belong to. Returns the labels of
 * their binaries.
 */
const fetchBinaries = async (
  names: readonly string[],
  { pins, ...context }: BundleBuildContext,
): Promise<ReadonlyMap<string, string>> => {
  if (names.length === 0) return new Map()

  const projects = selectProjects(pins, names)
  const sources = await chooseSources('auto', projects, context.emit, context.options.signal)

  return withBinaries(sources, { ...context, pins: projects }, async ({ labels }) => labels)
}

/**
 * Converts the bundle of another quorate version, whose artefacts are in the cache, to a bundle for
 * this version. Its paths are relative: objects/LABEL/FILE. Needs a network only for missing
 * binaries or Debian packages. `path` is for messages. Throws bundle-archive-lacks-parts.
 */
export const convertBundle = async (
  previous: ReadyBundle,
  path: string,
  context: Omit<BundleBuildContext, 'pins'>,
  { forLab = true } = {},
): Promise<void> => {
  const { cache, dir, emit, options } = context
  const { source } = previous
  const desired = toBundleSpec(previous)
  const key = await readyKey(desired, dir)
  if (await readReadyBundle(cache.root, key, ['modules', 'releases'])) return

  const pins = await readSelectedPins(desired, dir)
  const buildContext = { ...context, pins }
  const reusableLabels = findReusableBinaries(previous, pins)
  const missing = Object.keys(getBinaryVersions(pins)).filter((name) => !reusableLabels.has(name))
  const digest = await contentKey(pins, dir)
  const equivalentBundle = [digest, sameBinariesAs[digest]].includes(previous.digest)
    ? previous
    : undefined
  const needsRootfs = forLab && !equivalentBundle?.rootfs

  const needsPackages = needsRootfs && !cache.find(rootfsLabel(pins.debian))
  const parts = [...missing, ...(needsPackages ? ['the present Debian packages'] : [])].join(', ')
  if (parts) {
    emit({
      type: 'note',
      level: 'info',
      text: `the archive is from another version of quorate; adding ${parts}`,
    })
  }

  let addedLabels: ReadonlyMap<string, string>
  try {
    addedLabels = await fetchBinaries(missing, buildContext)
    if (needsRootfs) await ensureRootfs(cache, pins.debian, emit, options)
  } catch (cause) {
    options.signal?.throwIfAborted()
    throw problemError(
      'bundle-archive-lacks-parts',
      { path, parts, reason: describeError(cause) },
      { cause },
    )
  }

  // Reuse the pause binary, except from the oldest format (no `versions`), where it was different.
  const pauseLabel = previous.versions && previous.binaries.pause?.split('/')[1]
  const labels = await ensurePauseBinary(
    new Map([
      ...reusableLabels,
      ...addedLabels,
      ...(pauseLabel ? [['pause', pauseLabel] as const] : []),
    ]),
    buildContext,
  )

  const bundle = await assembleBundle(
    desired,
    { source, labels, downloadDigests: previous.downloadDigests },
    buildContext,
    {
      forLab,
      previous: equivalentBundle,
    },
  )
  await writeReadyBundle(cache.root, key, bundle)
}
