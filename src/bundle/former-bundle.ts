import { describeError } from '../base/reason.js'
import { problemError } from '../model/problem.js'
import { assemble } from './assemble.js'
import type { ReadyBundle } from './bundle.js'
import { chooseSources } from './choose-source.js'
import { programVersions } from './layer.js'
import { withPause } from './pause.js'
import { type Pins, pinsOf } from './pins.js'
import { type ProgramsWork, withPrograms } from './programs.js'
import { contentKey, readReady, readyKey, writeReady } from './ready.js'
import { ensureRootfs, rootfsLabel } from './rootfs.js'
import { sameProgramsAs } from './same-programs.js'
import { desiredOf } from './wanted.js'

/** The first recipe did not record the versions of its programs. It had only these. */
const firstVersions: Readonly<Record<string, readonly string[]>> = {
  'v1.36.3': [
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
    'kube-proxy',
    'kubelet',
    'kubeadm',
    'kubectl',
  ],
  'v2.63.0': ['agnhost'],
  'v2.4.2': ['containerd', 'containerd-shim-runc-v2', 'ctr'],
  'v1.5.2': ['runc'],
  'v1.9.1': ['bridge', 'loopback', 'host-local', 'portmap'],
  'v3.6.16': ['etcd', 'etcdctl', 'etcdutl'],
  'v1.14.7': ['coredns'],
  'v0.15.2': ['metallb-controller', 'metallb-speaker'],
}

/** A ready file of an archive, with relative paths. */
type PreviousCluster = Pick<
  ReadyBundle,
  | 'kubernetesVersion'
  | 'processor'
  | 'source'
  | 'binaries'
  | 'digest'
  | 'rootfs'
  | 'images'
  | 'optional'
  | 'kubernetesDigest'
> &
  Partial<Pick<ReadyBundle, 'versions'>>

/** The programs of a bundle that have the pinned version, each with the label of its artefact. */
export const usablePrograms = (
  { versions, binaries }: Pick<PreviousCluster, 'versions' | 'binaries'>,
  pins: Pins,
): Map<string, string> =>
  new Map(
    Object.entries(programVersions(pins)).flatMap(([name, version]): [string, string][] => {
      const label = binaries[name]?.split('/')[1]
      const isSame = versions ? versions[name] === version : firstVersions[version]?.includes(name)
      return label && isSame ? [[name, label]] : []
    }),
  )

/**
 * Downloads or compiles only the projects that these programs belong to. Returns the labels of
 * their programs.
 */
const getPrograms = async (
  names: readonly string[],
  { pins, ...work }: ProgramsWork,
): Promise<ReadonlyMap<string, string>> => {
  if (names.length === 0) return new Map()

  const modules = pins.modules.filter(({ programs }) =>
    programs.some(({ as }) => names.includes(as)),
  )
  const releases = pins.releases.filter(({ programs }) =>
    programs.some((name) => names.includes(name)),
  )
  const sources = await chooseSources('auto', { ...pins, releases }, work.emit, work.options.signal)

  return withPrograms(
    sources,
    { ...work, pins: { ...pins, modules, releases } },
    async ({ labels }) => labels,
  )
}

/**
 * Creates the bundle of this version of quorate from that of another one, whose artefacts are in
 * the cache. Needs a network only for programs or Debian packages that the other one lacks. `path`
 * is for messages. Throws bundle-archive-lacks-parts.
 */
export const convertBundle = async (
  previous: PreviousCluster,
  path: string,
  given: Omit<ProgramsWork, 'pins'>,
  { forLab = true } = {},
): Promise<void> => {
  const { cache, dir, emit, options } = given
  const { source } = previous
  const desired = desiredOf(previous)
  const key = await readyKey(desired, dir)
  if (await readReady(cache.root, key, ['modules', 'releases'])) return

  const pins = await pinsOf(desired, dir)
  const work = { ...given, pins }
  const usable = usablePrograms(previous, pins)
  const missing = Object.keys(programVersions(pins)).filter((name) => !usable.has(name))
  const digest = await contentKey(pins, dir)
  const same = [digest, sameProgramsAs[digest]].includes(previous.digest) ? previous : undefined
  const needsRootfs = forLab && !same?.rootfs

  const parts = [
    ...missing,
    ...(!needsRootfs || cache.find(rootfsLabel(pins.debian))
      ? []
      : ['the present Debian packages']),
  ].join(', ')
  if (parts) {
    emit({
      type: 'note',
      level: 'info',
      text: `the archive is from another version of quorate; adding ${parts}`,
    })
  }

  let added: ReadonlyMap<string, string>
  try {
    added = await getPrograms(missing, work)
    if (needsRootfs) await ensureRootfs(cache, pins.debian, emit, options)
  } catch (cause) {
    options.signal?.throwIfAborted()
    throw problemError(
      'bundle-archive-lacks-parts',
      { path, parts, reason: describeError(cause) },
      { cause },
    )
  }

  // The first recipe had another program for the pause container.
  const pause = previous.versions && previous.binaries.pause?.split('/')[1]
  const labels = await withPause(
    new Map([...usable, ...added, ...(pause ? [['pause', pause] as const] : [])]),
    work,
  )

  await writeReady(
    cache.root,
    key,
    await assemble(desired, { source, labels }, work, { forLab, previous: same }),
  )
}
