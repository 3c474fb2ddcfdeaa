// Reads bundle/bundle.yaml, which fixes ("pins") the version of every binary and image that quorate
// installs. Binaries are listed as Go modules to compile, and as official releases to download. An
// "unpinned" Kubernetes version is supported, but quorate has no digests for it.

import { readFileSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parse } from 'yaml'
import { getDefaultArch } from '../base/architecture.js'
import { memo } from '../base/memo.js'
import { sha256 } from '../base/sha256.js'
import { completeVersions, pinnedModules } from '../config/component-versions.js'
import {
  getVersionDetails,
  isSupported,
  parseVersion,
  supportedVersions,
} from '../config/versions.js'
import { problemError } from '../model/problem.js'
import { type HeldVersions, versionedComponents } from '../model/settings/component-versions.js'
import { etcdMinors } from '../model/settings/etcd.js'
import { packageFile } from '../package.js'
import { type BundleSpec, canBuildBundle, hasPinnedKubernetes } from './bundle-spec.js'

/** Content of bundle/bundle.yaml for one Kubernetes version and one architecture. */
export interface Pins {
  /** The CPU architecture: amd64, arm64. */
  processor: string
  modules: ModulePin[]
  releases: ReleasePin[]
  /** The names of the binaries to install on machines, by target directory. */
  install: Record<string, string[]>
  images: ImagePin[]
  /** The root file system of lab machines. `disable` and `mask` list systemd units. */
  debian: { suite: string; packages: string[]; disable: string[]; mask: string[] }
  /**
   * The binaries of an unpinned Kubernetes version. `modules` and `releases` do not
   * contain them.
   */
  unpinned?: { version: string; release: ReleasePin }
}

/** A Go module, and the binaries (`programs`) that are compiled from it. */
export interface ModulePin {
  name: string
  /**
   * Directory with go.mod and go.sum below bundle/. Empty for a version that is not pinned, which
   * is always downloaded.
   */
  module: string
  cgo?: boolean
  tags?: string[]
  ldflags?: string[]
  /** Name of an optional part in bundle-spec.ts. Built only for a cluster that uses it. */
  only?: string
  programs: BinaryPin[]
  /** The target architecture. Default: `getDefaultArch`. */
  processor?: string
}

export interface BinaryPin {
  /** The Go import path of the main package. */
  tool: string
  /** The name of the binary. */
  as: string
  /** Name of the file that `go build` writes, if it differs. */
  output?: string
  version: string
  /** Module that has this version, if the main package is quorate's own. */
  of?: string
}

/**
 * Files that determine the binaries of a module: versions, digests of sources, and quorate's own
 * main packages.
 */
export const listModuleFiles = async (dir: string): Promise<string[]> =>
  (await readdir(dir))
    .filter((name) => name === 'go.mod' || name === 'go.sum' || name.endsWith('.go'))
    .sort()

/** Digest of each file of these modules. */
export const moduleDigests = async (
  dir: string,
  modules: readonly string[],
): Promise<[file: string, digest: string][]> => {
  const names = await Promise.all(
    modules
      .filter(Boolean)
      .map(async (module) =>
        (await listModuleFiles(join(dir, module))).map((name) => `${module}/${name}`),
      ),
  )

  return Promise.all(
    names
      .flat()
      .map(
        async (name): Promise<[string, string]> => [name, sha256(await readFile(join(dir, name)))],
      ),
  )
}

/**
 * Where a project publishes its binaries: as a plain file, as an archive (`unpack`),
 * or in an image.
 */
export interface ReleasePin {
  name: string
  url?: string
  image?: string
  /** Digest of the file or image, as `sha256:HEX` or `sha512:HEX`, from releases.sum. */
  digest?: string
  /** URL of the checksum that the project publishes. Only while there is no `digest`. */
  checksums?: string
  /** The path of each binary inside the archive or image. `{program}` stands for its name. */
  unpack?: string
  /**
   * Images with these binaries take their other files from the layers of this release, instead of
   * Debian.
   */
  baseOf?: string[]
  /** For an archive: the path of the base image inside it. */
  base?: string
  /** The architecture to select from a multi-platform image. */
  processor?: string
  only?: string
  programs: string[]
}

export interface ImagePin {
  reference: string
  /** The name of the image's main binary. */
  program: string
  /** Path of the binary inside the image. */
  path: string
  /** Further binaries, which go into the same directory. */
  also?: string[]
  /** Files of the Debian root file system that the image needs. Binaries bring their libraries. */
  debian?: string[]
  /** The packages with those files, if they are not the ones of kube-proxy. */
  packages?: string[]
  /** The image also needs iptables, with its extensions. */
  iptables?: true
  entrypoint?: string[]
  user?: string
  only?: string
}

/** The directory with bundle.yaml, releases.sum and the Go modules. */
export const pinsDir = packageFile('bundle/')

/** Digests by address, from lines of `ADDRESS DIGEST`. */
const readDigests = async (dir: string): Promise<Map<string, string>> => {
  const text = await readFile(`${dir}/releases.sum`, 'utf8')
  const digests = new Map<string, string>()
  for (const line of text.split('\n')) {
    const [address, digest] = line.split(' ')
    if (address && digest) digests.set(address, digest)
  }

  return digests
}

type PinnedVersions = Pick<BundleSpec, 'kubernetesVersion' | 'componentVersions'>

/** For example, {runc} is a version and {runcModule} its directory. {etcd36} is a patch of 3.6. */
const getComponentPlaceholders = (held: HeldVersions | undefined): Record<string, string> => {
  const entries = etcdMinors.flatMap((minor) => {
    const versions = completeVersions(held, minor)

    return versionedComponents.flatMap((name) => {
      const key = name === 'etcd' ? `etcd${minor.replace('.', '')}` : name
      return [
        [key, versions[name]],
        [`${key}Module`, JSON.stringify(pinnedModules[name][versions[name]] ?? '')],
      ]
    })
  })

  return Object.fromEntries(entries)
}

/** Returns the values for the placeholders in bundle.yaml. Throws version-not-in-bundle. */
export const getPinPlaceholders = (desired: PinnedVersions): Readonly<Record<string, string>> => {
  const { kubernetesVersion, componentVersions } = desired
  if (!canBuildBundle(desired)) {
    throw problemError(
      'version-not-in-bundle',
      isSupported(kubernetesVersion)
        ? { have: `etcd ${etcdMinors.join(', ')}`, want: `with etcd ${componentVersions?.etcd}` }
        : { have: supportedVersions, want: kubernetesVersion },
    )
  }

  const { module, released, agnhost } = getVersionDetails(kubernetesVersion)
  const minor = String(parseVersion(kubernetesVersion).minor)
  const version = kubernetesVersion.slice(1)
  return {
    version,
    minor,
    module,
    released,
    agnhost,
    ...getComponentPlaceholders(componentVersions),
  }
}

/** Parsing YAML is slow, and a plan needs the pins once for each node. */
const parsePins = memo(async (text: string): Promise<Pins> => parse(text))

/**
 * Reads bundle.yaml, and fills in its placeholders and release digests. Throws
 * version-not-in-bundle.
 */
export const readPins = async (
  kubernetesVersion: string,
  dir: string = pinsDir,
  processor = getDefaultArch(),
  componentVersions: HeldVersions = {},
): Promise<Pins> => {
  const values: Record<string, string> = {
    ...getPinPlaceholders({ kubernetesVersion, componentVersions }),
    arch: processor,
  }
  const [text, digests] = await Promise.all([
    readFile(`${dir}/bundle.yaml`, 'utf8'),
    readDigests(dir),
  ])
  const filledText = text.replace(
    /\{(\w+)\}/g,
    (placeholder, name: string) => values[name] ?? placeholder,
  )
  const pins: Pins = { ...structuredClone(await parsePins(filledText)), processor }

  const releases = pins.releases.map((pin) => withDigest({ ...pin, processor }, digests))
  if (hasPinnedKubernetes({ kubernetesVersion, componentVersions })) return { ...pins, releases }

  // An unpinned version takes only Kubernetes from its own release. The Go modules are those of the
  // pinned version on which it is based.
  const release = releases.find(({ name }) => name === 'kubernetes')
  if (!release) throw new Error('bundle.yaml has no release of Kubernetes')

  const { modules } = await readPins(getVersionDetails(kubernetesVersion).base, dir, processor, {
    ...componentVersions,
    unpinnedKubernetes: [],
  })
  return {
    ...pins,
    modules: modules.map((module) => ({
      ...module,
      programs: module.programs.filter(({ as }) => !release.programs.includes(as)),
    })),
    releases: releases.filter((candidate) => candidate !== release),
    unpinned: { version: kubernetesVersion, release },
  }
}

const withDigest = (pin: ReleasePin, digests: Map<string, string>): ReleasePin => {
  const digest = digests.get(pin.image ?? pin.url ?? '')
  const { checksums: _, ...rest } = pin
  return digest ? { ...rest, digest } : pin
}

let commonPins: Pins | undefined

/** bundle.yaml with its placeholders. Cached, because the files of every etcd member need it. */
const readCommonPins = (): Pins => {
  commonPins ??= parse(readFileSync(`${pinsDir}/bundle.yaml`, 'utf8')) as Pins
  return commonPins
}

/** Paths of all binaries that quorate installs on hosts. */
export const listInstalledBinaryPaths = (): string[] =>
  Object.entries(readCommonPins().install).flatMap(([directory, names]) =>
    names.map((name) => `${directory}/${name}`),
  )

/** The image of a component that is not part of Kubernetes, by default the newest pinned. */
export const getComponentImage = (
  name: 'etcd' | 'coredns',
  version = completeVersions()[name],
): { reference: string; tag: string } => {
  const template = readCommonPins().images.find((image) => image.program === name)?.reference
  if (!template) throw new Error(`the bundle has no image of ${name}`)

  const reference = template.replace(/\{\w+\}/, version)
  return { reference, tag: reference.slice(reference.lastIndexOf(':') + 1) }
}

/** The pins of the parts that a cluster needs. Throws version-not-in-bundle. */
export const readSelectedPins = async (desired: BundleSpec, dir: string = pinsDir): Promise<Pins> =>
  selectPins(
    await readPins(desired.kubernetesVersion, dir, desired.processor, desired.componentVersions),
    desired,
  )

/**
 * Selects the parts that this cluster needs. An optional part replaces the default part that has
 * the same binaries.
 */
export const selectPins = (pins: Pins, { optional = [] }: Pick<BundleSpec, 'optional'>): Pins => {
  const listBinaryNames = ({ programs }: ModulePin): string[] => programs.map(({ as }) => as)
  const isChosen = ({ only }: { only?: string }): boolean =>
    only !== undefined && optional.includes(only)

  const replacedBinaries = pins.modules.filter(isChosen).flatMap(listBinaryNames)
  const replacedImages = pins.images.filter(isChosen).map(({ program }) => program)

  const isDesired = (
    only: string | undefined,
    binaries: readonly string[],
    replacedNames = replacedBinaries,
  ): boolean =>
    only === undefined
      ? !binaries.some((name) => replacedNames.includes(name))
      : optional.includes(only)

  return {
    ...pins,
    modules: pins.modules.filter((pin) => isDesired(pin.only, listBinaryNames(pin))),
    releases: pins.releases.filter((pin) => isDesired(pin.only, pin.programs)),
    images: pins.images.filter((pin) => isDesired(pin.only, [pin.program], replacedImages)),
  }
}
