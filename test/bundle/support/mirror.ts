import { cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Bundle } from '../../../src/bundle/bundle.js'
import { pinsDir, type ReleasePin, readSelectedPins } from '../../../src/bundle/pins.js'
import { parseReference } from '../../../src/bundle/registry.js'
import { fillBinaryName } from '../../../src/bundle/release-url.js'
import { runProcess } from '../../../src/machine/process.js'
import { buildTarArchive } from '../../image/support/images.js'
import { hexDigest } from './release-server.js'

export interface MirroredBundle
  extends Pick<Bundle, 'kubernetesVersion' | 'processor' | 'binaries'> {
  optional?: string[]
  /** By the name of a release: the lowest layer of the image that it is or contains. */
  bases?: Record<string, Buffer>
}

interface Options {
  isCompressed: boolean
}

/** An image archive in the format of `docker save`. */
const buildDockerArchive = (layer: Buffer) =>
  buildTarArchive({
    'a/layer.tar': layer,
    'manifest.json': JSON.stringify([{ Layers: ['a/layer.tar'] }]),
  })

const packRelease = async (
  { name, unpack, programs, base }: ReleasePin,
  { binaries, bases }: MirroredBundle,
  dir: string,
  { isCompressed }: Options,
) => {
  if (!unpack) return readFile(binaries[programs[0] ?? ''] ?? '')

  for (const binary of programs) {
    const path = join(dir, name, fillBinaryName(unpack, binary))
    await mkdir(dirname(path), { recursive: true })
    await symlink(binaries[binary] ?? '', path)
  }

  if (base && bases?.[name]) await writeFile(join(dir, name, base), buildDockerArchive(bases[name]))
  const archive = join(dir, `${name}.tar`)
  await runProcess(['tar', isCompressed ? '-chzf' : '-chf', archive, '-C', join(dir, name), '.'], {
    timeoutMs: 600_000,
  })

  return readFile(archive)
}

/**
 * Packs the binaries of bundles, one for each architecture, in the formats of the official
 * releases. Returns the files for `startReleaseServer`, and a copy of the pins with their digests.
 * Writes only below `dir`.
 */
export const buildReleaseMirror = async (
  bundles: readonly MirroredBundle[],
  dir: string,
  options: Options,
) => {
  const files: Record<string, Buffer> = {}
  const sums: string[] = []

  const add = (image: string, kind: string, bytes: Buffer) => {
    const { host, name } = parseReference(image)
    const digest = `sha256:${hexDigest(bytes)}`
    files[`/${host}/v2/${name}/${kind}/${digest}`] = bytes
    return { digest, size: bytes.length }
  }

  const addManifest = (image: string, manifest: object) =>
    add(image, 'manifests', Buffer.from(JSON.stringify(manifest)))

  const indexes = new Map<string, object[]>()
  for (const bundle of bundles) {
    for (const pin of (await readSelectedPins(bundle)).releases) {
      const content = await packRelease(pin, bundle, join(dir, bundle.processor), options)
      if (pin.image) {
        const layers = [bundle.bases?.[pin.name] ?? [], content]
          .flat()
          .map((layer) => add(pin.image, 'blobs', layer))
        const platform = { os: 'linux', architecture: bundle.processor }
        indexes.set(pin.image, [
          ...(indexes.get(pin.image) ?? []),
          { ...addManifest(pin.image, { layers }), platform },
        ])
      } else {
        files[pin.url.replace('https:/', '')] = content
        sums.push(`${pin.url} sha256:${hexDigest(content)}`)
      }
    }
  }

  for (const [image, manifests] of indexes) {
    sums.push(`${image} ${addManifest(image, { manifests }).digest}`)
  }

  const pins = join(dir, 'pins')
  await cp(pinsDir, pins, { recursive: true })
  await writeFile(join(pins, 'releases.sum'), sums.join('\n'))
  return { files, pinsDir: pins }
}
