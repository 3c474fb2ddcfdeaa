import { readdir, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Bundle } from '../../../bundle/ensure.js'
import { hostedImages } from '../../../features/hosted/render/names.js'
import { hostedImageOwner } from '../../../features/hosted/steps/images.js'
import type { Fleet } from '../../../machine/fleet.js'
import { requireSpace } from '../../../machine/free-space.js'
import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { pick } from '../../../machine/ssh-fleet.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { evictionBytes } from '../../../steps/eviction.js'
import {
  type BundlePart,
  bundlePartOf,
  bundleStamp,
  isNode,
  keepsProgram,
  mixedStamp,
  stampsWithSameBuilds,
  uploadDir,
  uploadStamp,
} from '../../../steps/programs.js'
import { adoptedStamp, stampPath } from '../../../steps/stamp.js'
import { installPackages } from './packages.js'

const imageDir = '/var/lib/quorate/install'
const versionsPath = '/usr/local/share/quorate/versions'

type Versions = Readonly<Record<string, string>>

const parseVersions = (text: string): Versions =>
  Object.fromEntries(
    text
      .split('\n')
      .flatMap((line) => (line.includes(' ') ? [line.split(' ') as [string, string]] : [])),
  )

const textOf = (versions: Versions): string =>
  Object.entries(versions)
    .map(([name, version]) => `${name} ${version}\n`)
    .join('')

/** Returns the files of the bundle that a machine needs, relative to the layer. */
const filesFor = async (layer: string, part: BundlePart): Promise<string[]> => {
  if (part === 'none') return []

  const entries = await readdir(layer, { recursive: true, withFileTypes: true })
  const files = entries
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(layer.length + 1))

  // The file with the versions is different on each machine, because some machines have only a part
  // of the programs.
  return files.filter(
    (path) =>
      !path.endsWith('/versions') &&
      (isNode(part) || /\/(etcd|etcdctl|etcdutl|empty-etcd\.db)$/.test(path)),
  )
}

/** Images of static pods. Workers do not need them, and they are half of all images. */
const ofControlPlane = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']

const imagesFor = ({ images }: Bundle, part: BundlePart): Bundle['images'] => {
  if (part === 'control-plane') return images
  return part === 'worker'
    ? images.filter(({ archive }) => !ofControlPlane.includes(basename(archive, '.tar')))
    : []
}

/**
 * Returns the images in containerd on a machine, by reference. Empty if containerd is not running
 * yet.
 */
const imagesOn = async (machine: Machine): Promise<Map<string, string>> => {
  const { stdout } = await machine.sh('ctr --namespace k8s.io images ls 2>/dev/null', {
    timeoutMs: 30_000,
    allowFailure: true,
  })

  return new Map(
    stdout
      .split('\n')
      .slice(1)
      .map((line) => line.split(/\s+/))
      .map(([reference = '', , digest = '']) => [reference, digest]),
  )
}

/** The name under which containerd has an image. */
const nameOf = (present: ReadonlyMap<string, string>, digest: string): string | undefined =>
  [...present].find(([, one]) => one === digest)?.[0]

const containerdDir = '/var/lib/containerd'
/** containerd copies an archive to its store and unpacks it, before the archive is deleted. */
const copiesInContainerd = 2
/** Stays free, so that an etcd member on the same disk can write while the files arrive. */
const leastReserve = 1024 ** 3

/**
 * Throws machine-disk-too-small if these files do not fit on the machine. `evictsBelow`: the
 * threshold of its kubelet, in bytes.
 */
const requireSpaceFor = async (
  machine: Machine,
  programs: readonly string[],
  archives: readonly string[],
  evictsBelow = 0,
): Promise<void> => {
  const reserveBytes = Math.max(leastReserve, evictsBelow)
  const sizeOf = async (paths: readonly string[]): Promise<number> =>
    (await Promise.all(paths.map((path) => stat(path)))).reduce((sum, { size }) => sum + size, 0)

  const [ofPrograms, ofArchives] = [await sizeOf(programs), await sizeOf(archives)]
  if (ofPrograms + ofArchives > 0) {
    await requireSpace(machine, {
      [imageDir]: { bytes: ofPrograms + ofArchives, reserveBytes: leastReserve },
      ...(ofArchives > 0
        ? { [containerdDir]: { bytes: copiesInContainerd * ofArchives, reserveBytes } }
        : {}),
    })
  }

  // This can be another disk, which other programs of the host need. On the same disk, the programs
  // only move.
  if (ofPrograms > 0) {
    await requireSpace(machine, { '/usr/local': { bytes: ofPrograms, reserveBytes: leastReserve } })
  }
}

/**
 * Uploads the missing parts of the bundle to a machine: Debian packages, programs and images.
 * Programs are stored in another directory until they are installed (steps/programs.ts). Existing
 * parts are not sent again, so an interrupted upload can continue.
 */
export const uploader =
  (cluster: Cluster, fleet: Fleet, bundle: Bundle, emit: Emit, signal?: AbortSignal) =>
  async (name: string): Promise<void> => {
    const machine = fleet.machine(name)
    const spec = pick(cluster.machines, name)
    const part = bundlePartOf(spec)
    const stamp = bundleStamp(bundle.digest, part, spec.keep !== undefined)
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
    await installPackages(cluster, fleet, spec, emit, signal)

    // Only a Debian package was missing, for example after a change from haproxy to nginx.
    const installedStamp = await machine.read(stampPath('bundle'))
    if (installedStamp === stamp) return

    const [all, text, present, adopted] = await Promise.all([
      filesFor(bundle.layer, part),
      machine.read(versionsPath),
      imagesOn(machine),
      machine.read(adoptedStamp),
    ])

    const files = all.filter((path) => !keepsProgram(spec, basename(path)))
    const versions = parseVersions(text ?? '')

    const isCurrent = (path: string): boolean => {
      const program = basename(path)
      return versions[program] !== undefined && versions[program] === bundle.versions[program]
    }

    const missing = files.filter((path) => !isCurrent(path))
    // Programs with the same version can differ if they were built in another way. But if any
    // version differs, it is another release.
    const isOtherRelease =
      (await stampsWithSameBuilds(cluster, spec)).includes(installedStamp ?? '') ||
      Object.entries(bundle.versions).some(
        ([program, version]) => (versions[program] ?? version) !== version,
      )

    const programs =
      isOtherRelease || missing.some((path) => bundle.versions[basename(path)]) ? missing : files

    // The bundle's kube-proxy has the name of the official image, but only the programs for
    // nftables.
    const needed = imagesFor(bundle, part).filter(
      ({ archive }) => basename(archive, '.tar') !== 'kube-proxy' || !cluster.keep?.kubeProxy,
    )

    // Pods of an adopted node may need more than the bundle's image with the same name has.
    const images = needed.filter(({ reference, digest }) =>
      adopted === undefined ? present.get(reference) !== digest : !present.has(reference),
    )
    total += programs.length + images.length

    await machine.sh(`rm -rf ${uploadDir}`)
    const layerFiles = programs.map((path) => join(bundle.layer, path))
    await requireSpaceFor(
      machine,
      layerFiles,
      images.filter(({ digest }) => !nameOf(present, digest)).map((image) => image.archive),
      // An adopted node can be nearly full, and all nodes get their files at once.
      adopted !== undefined && isNode(part)
        ? await evictionBytes(cluster, spec, machine, containerdDir)
        : 0,
    )

    for (const path of programs) {
      report(basename(path))
      await machine.upload(join(bundle.layer, path), `${uploadDir}/root/${path}`, {
        mode: path.endsWith('.db') ? 0o644 : 0o755,
      })
    }

    const pinned = needed.map((one) => one.reference)
    if (pinned.length > 0) {
      await importImages(machine, images, { present, pinned, owner: 'quorate', report })
    }

    const installed = Object.fromEntries(
      Object.entries(bundle.versions).filter(
        ([program]) =>
          (isNode(part) && !keepsProgram(spec, program)) ||
          files.some((path) => basename(path) === program),
      ),
    )

    await machine.write([
      { path: `${uploadDir}/versions`, content: textOf({ ...versions, ...installed }) },
    ])
    await machine.write([{ path: uploadStamp, content: stamp, mode: 0o600 }])
  }

/**
 * Uploads single programs of the bundle, and nothing else. They replace the installed ones with
 * guest/install/install-programs.sh.
 */
export const uploadPrograms = async (
  machine: Machine,
  { layer, versions }: Bundle,
  names: readonly string[],
): Promise<void> => {
  const paths = (await filesFor(layer, 'control-plane')).filter((path) =>
    names.includes(basename(path)),
  )
  const installed = parseVersions((await machine.read(versionsPath)) ?? '')
  const chosen = Object.fromEntries(
    Object.entries(versions).filter(([name]) => names.includes(name)),
  )

  await machine.sh(`rm -rf ${uploadDir}`)
  const files = paths.map((path) => join(layer, path))
  await requireSpaceFor(machine, files, [])
  for (const path of paths) {
    await machine.upload(join(layer, path), `${uploadDir}/root/${path}`, { mode: 0o755 })
  }
  await machine.write([
    { path: `${uploadDir}/versions`, content: textOf({ ...installed, ...chosen }) },
  ])
  await machine.write([{ path: uploadStamp, content: mixedStamp, mode: 0o600 }])
}

/** Uploads single images of the bundle. The next pods that use them start with them. */
export const uploadImages = async (
  machine: Machine,
  { images }: Bundle,
  names: readonly string[],
): Promise<void> => {
  const present = await imagesOn(machine)
  const chosen = images.filter(({ archive }) => names.includes(basename(archive, '.tar')))
  const missing = chosen.filter(({ reference, digest }) => present.get(reference) !== digest)

  await requireSpaceFor(
    machine,
    [],
    missing.map((one) => one.archive),
  )

  await machine.write([{ path: stampPath('bundle'), content: mixedStamp, mode: 0o600 }])
  const pinned = await machine.sh(
    `ctr --namespace k8s.io images ls -q 'labels."quorate"==bundle'`,
    { timeoutMs: 30_000 },
  )
  const all = new Set([
    ...pinned.stdout.split('\n').filter(Boolean),
    ...chosen.map((one) => one.reference),
  ])

  await importImages(machine, missing, { present, pinned: [...all], owner: 'quorate' })
}

/** A slow disk needs many minutes to unpack the images. */
const importMs = 1_800_000

interface Import {
  /** Images in containerd, by reference. */
  present: ReadonlyMap<string, string>
  /** All images that the cluster uses on this machine. */
  pinned: readonly string[]
  /** The label that distinguishes them from the images of other clusters on the machine. */
  owner: string
  report?: (note: string) => void
}

const importScript = (
  { pinned, owner }: Pick<Import, 'pinned' | 'owner'>,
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

/**
 * Images that containerd already has under another name get an additional name. The others are
 * uploaded.
 */
const importImages = async (
  machine: Machine,
  images: Bundle['images'],
  { present, pinned, owner, report }: Import,
): Promise<void> => {
  const archives: string[] = []
  const tags: string[] = []
  for (const { reference, archive, digest } of images) {
    report?.(basename(archive))
    const same = nameOf(present, digest)
    if (same) {
      tags.push(`${same} ${reference}`)
    } else {
      const to = `${imageDir}/${owner}-${basename(archive)}`
      await machine.upload(archive, to)
      archives.push(to)
    }
  }

  await machine.sh(importScript({ pinned, owner }, archives, tags), { timeoutMs: importMs })
}

/**
 * Uploads the images of a hosted control plane to a node of its host cluster. Images that the node
 * has are only pinned.
 */
export const hostedUploader =
  (cluster: Cluster, bundle: Bundle) =>
  async (node: Machine): Promise<void> => {
    const pinned = Object.values(hostedImages(cluster))
    const present = await imagesOn(node)
    const images = bundle.images.filter(
      ({ reference }) => pinned.includes(reference) && !present.has(reference),
    )

    await requireSpaceFor(
      node,
      [],
      images.filter(({ digest }) => !nameOf(present, digest)).map((image) => image.archive),
    )

    await importImages(node, images, { present, pinned, owner: hostedImageOwner(cluster.name) })
  }

/**
 * Releases the images of a previous hosted cluster, so that the kubelet can delete them when it
 * needs the space.
 */
export const hostedImagesRelease = (guest: string): string =>
  importScript({ pinned: [], owner: hostedImageOwner(guest) })
