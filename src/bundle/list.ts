import { defaultProcessor, runsHere } from '../base/processor.js'
import type { ReadyBundle, Source } from './bundle.js'
import type { Cache } from './cache.js'
import { canCompile } from './go-build.js'
import { programVersions } from './layer.js'
import { type ManifestEntry, readManifest } from './manifest.js'
import { type Pins, pinsDir, readPins, select } from './pins.js'
import { locatePrograms, type Programs } from './programs.js'
import { readyBundles } from './ready.js'
import { rootfsLabel } from './rootfs.js'
import { isFromDirectory } from './unpinned.js'
import { processorOf } from './wanted.js'

/**
 * One part of the bundle: a program, an image, the root file system, or an artefact built from
 * them.
 */
export interface BundlePart {
  name: string
  version: string
  kind: 'program' | 'image' | 'tree'
  source: Source | 'folder' | 'debian' | 'quorate'
  present: boolean
  sizeBytes?: number
  /** sha256 of a program or of an image's manifest; for a tree, the key of its inputs. */
  digest?: string
}

/** The lists of objects. Each is read once. */
const manifests = (cache: Cache) => {
  const read = new Map<string, Promise<ManifestEntry[]>>()
  return (label: string | undefined): Promise<ManifestEntry[]> => {
    if (!label || !cache.find(label)) return Promise.resolve([])
    const known = read.get(label) ?? readManifest(cache.place(label))
    read.set(label, known)
    return known
  }
}

const treeSize = (entries: readonly ManifestEntry[]): number =>
  entries.reduce((sum, e) => sum + e.size, 0)

const labelOfPath = (cache: Cache, path: string): string =>
  path.slice(cache.root.length + 1).split('/')[1] ?? ''

const programsIn = (cache: Cache, { source, binaries }: ReadyBundle): Programs => ({
  source,
  labels: new Map(Object.entries(binaries).map(([name, path]) => [name, labelOfPath(cache, path)])),
})

/**
 * Every pinned part of the bundle, and whether this computer has it. Reads only lists and runs no
 * program except `go env`.
 */
export const listBundle = async (
  cache: Cache,
  kubernetesVersion: string,
  dir: string = pinsDir,
  processor = defaultProcessor(),
): Promise<BundlePart[]> => {
  const ready = (await readyBundles(cache.root, dir)).filter(
    ({ desired }) =>
      desired.kubernetesVersion === kubernetesVersion && processorOf(desired) === processor,
  )
  const bundle = ready.at(-1)?.bundle
  const pins = select(
    await readPins(kubernetesVersion, dir, processor),
    ready.at(-1)?.desired ?? {},
  )

  const located = bundle
    ? programsIn(cache, bundle)
    : await locatePrograms(
        runsHere(processor) && (await canCompile()) ? 'modules' : 'releases',
        pins,
        dir,
      )

  const listOf = manifests(cache)
  const programs = Object.entries(programVersions(pins)).map(
    async ([name, version]): Promise<BundlePart> => {
      const part = await programPart(name, version.slice(1), located, listOf)
      if (!pins.unpinned?.release.programs.includes(name)) return part

      return {
        ...part,
        source: isFromDirectory(located.labels.get(name) ?? '') ? 'folder' : 'releases',
      }
    },
  )

  return [
    ...(await Promise.all(programs)),
    ...(await imageParts(cache, pins, bundle, listOf)),
    ...(await treeParts(cache, kubernetesVersion, pins, bundle, listOf)),
  ]
}

type ListOf = (label: string | undefined) => Promise<ManifestEntry[]>

const programPart = async (
  name: string,
  version: string,
  { source, labels }: Programs,
  listOf: ListOf,
): Promise<BundlePart> => {
  const entry = (await listOf(labels.get(name))).find((e) => e.path === name)
  const found = entry ? { sizeBytes: entry.size, digest: `sha256:${entry.is}` } : {}
  return { name, version, kind: 'program', source, present: entry !== undefined, ...found }
}

const imageParts = (
  cache: Cache,
  pins: Pins,
  bundle: ReadyBundle | undefined,
  listOf: ListOf,
): Promise<BundlePart[]> =>
  Promise.all(
    pins.images.map(async ({ reference, program }) => {
      const [, name = reference, version = ''] = /^(.*):([^:/]+)$/.exec(reference) ?? []
      const image = bundle?.images.find((i) => i.reference === reference)
      const sizeBytes = (await listOf(image && labelOfPath(cache, image.archive))).find(
        (e) => e.path === `${program}.tar`,
      )?.size
      const found = image && sizeBytes !== undefined ? { digest: image.digest, sizeBytes } : {}

      return {
        name,
        version,
        kind: 'image',
        source: 'quorate',
        present: image !== undefined,
        ...found,
      }
    }),
  )

const treeParts = async (
  cache: Cache,
  version: string,
  pins: Pins,
  bundle: ReadyBundle | undefined,
  listOf: ListOf,
): Promise<BundlePart[]> => {
  const part = async (
    name: string,
    version: string,
    source: 'debian' | 'quorate',
    label: string | undefined,
  ): Promise<BundlePart> => {
    const present = label !== undefined && cache.find(label) !== undefined
    const found = present
      ? { sizeBytes: treeSize(await listOf(label)), digest: label.replace(/^.*-/, 'key:') }
      : {}

    return { name, version, kind: 'tree', source, present, ...found }
  }

  const of = (path: string | undefined) => (bundle && path ? labelOfPath(cache, path) : undefined)
  return Promise.all([
    part('rootfs', pins.debian.suite, 'debian', of(bundle?.rootfs) ?? rootfsLabel(pins.debian)),
    part('layer', version, 'quorate', of(bundle?.layer)),
    part('store', version, 'quorate', of(bundle?.containerd)),
  ])
}
