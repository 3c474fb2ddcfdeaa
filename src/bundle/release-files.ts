import { basename } from 'node:path'
import { problemError } from '../model/problem.js'
import { fetchContentLength, getText, type HttpOptions } from './http.js'
import type { ReleasePin } from './pins.js'
import { listImageLayers } from './registry.js'
import { toMirrorUrl } from './release-url.js'

/** One file to download, with its digest and size. */
export interface ReleaseFile {
  name: string
  url: string
  /** `sha256:HEX` or `sha512:HEX`. */
  digest: string
  /** Bytes. 0 = not reported by the server. */
  size: number
  headers?: Record<string, string>
}

/**
 * The file of a release, or the layers of its image, the last one first. Throws digest-mismatch,
 * download-failed.
 */
export const listReleaseFiles = async (
  { url = '', image, digest, processor }: ReleasePin,
  options: HttpOptions,
): Promise<ReleaseFile[]> => {
  const upstreamUrl = image ?? url
  if (!digest) {
    throw problemError('download-failed', {
      url: upstreamUrl,
      reason: 'bundle/releases.sum contains no digest of it',
    })
  }

  if (image) {
    return (await listImageLayers(image, digest, options, processor)).map((layer) => ({
      ...layer,
      name: image,
    }))
  }

  const downloadUrl = toMirrorUrl(upstreamUrl)
  return [
    {
      name: upstreamUrl.split('/').at(-1) ?? upstreamUrl,
      url: downloadUrl,
      digest,
      size: await fetchContentLength(downloadUrl, options),
    },
  ]
}

/**
 * Reads the digest of a file from the checksums that its project publishes: a checksum alone, or
 * the output of `sha256sum` for several files. Throws download-failed.
 */
export const fetchPublishedDigest = async (
  upstreamUrl: string,
  options: HttpOptions,
  checksumsUrl = `${upstreamUrl}.sha512`,
): Promise<string> => {
  const url = toMirrorUrl(checksumsUrl)
  const { text } = await getText(url, options)
  const fileName = basename(upstreamUrl)
  const [, checksum] =
    [...text.matchAll(/^\s*([0-9a-f]{128}|[0-9a-f]{64})(?:[ \t]+\*?(\S+))?\s*$/gm)].find(
      ([, , name = '-']) => name === '-' || basename(name) === fileName,
    ) ?? []
  if (!checksum) {
    throw problemError('download-failed', { url, reason: `it has no checksum of ${fileName}` })
  }

  return `sha${checksum.length * 4}:${checksum}`
}
