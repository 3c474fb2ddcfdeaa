// A minimal OCI registry client, which lists the layers of an official image so that its binaries
// can be extracted for a bundle.

import { getDefaultArch } from '../base/architecture.js'
import { sha256 } from '../base/sha256.js'
import { problemError } from '../model/problem.js'
import { getText, type HttpOptions } from './http.js'
import { toMirrorUrl } from './release-url.js'

/** A layer of an image: its address, and the headers of the request. */
export interface LayerSource {
  url: string
  digest: string
  size: number
  headers: Record<string, string>
}

const acceptedMediaTypes = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
].join(', ')

interface Descriptor {
  digest: string
  size: number
  platform?: { os: string; architecture: string }
}

/** Splits "registry.k8s.io/e2e-test-images/agnhost:2.63.0" into its three parts. */
export const parseReference = (reference: string): { host: string; name: string; tag: string } => {
  const [, host, name, tag] = /^([^/]+)\/(.+):([^:/]+)$/.exec(reference) ?? []
  if (!host || !name || !tag) throw new Error(`not an image reference: ${reference}`)
  return { host, name, tag }
}

/**
 * Requests an anonymous token if the registry requires one (Bearer
 * realm="...",service="...",scope="...").
 */
const fetchToken = async (challenge: string, options: HttpOptions): Promise<string | undefined> => {
  const parameters = Object.fromEntries(
    [...challenge.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, value]) => [key, value]),
  )
  if (!/^bearer /i.test(challenge) || !parameters.realm) return undefined

  const url = new URL(parameters.realm)
  for (const key of ['service', 'scope']) {
    if (parameters[key]) url.searchParams.set(key, parameters[key])
  }

  const response = JSON.parse((await getText(url.href, options)).text) as {
    token?: string
    access_token?: string
  }

  return response.token ?? response.access_token
}

/**
 * Layers of an image for an architecture. The last one comes first, because it usually contains the
 * binaries. `digest` is that of the image's manifest or index. Throws digest-mismatch,
 * download-failed.
 */
export const listImageLayers = async (
  reference: string,
  digest: string,
  options: HttpOptions = {},
  architecture = getDefaultArch(),
): Promise<LayerSource[]> => {
  const { host, name } = parseReference(reference)
  const baseUrl = toMirrorUrl(`https://${host}/v2/${name}`)
  const headers: Record<string, string> = { accept: acceptedMediaTypes }

  const fetchManifest = async (
    expectedDigest: string,
  ): Promise<{ manifests?: Descriptor[]; layers?: Descriptor[] }> => {
    const url = `${baseUrl}/manifests/${expectedDigest}`
    let response = await getText(url, { ...options, headers })
    if (response.status === 401) {
      const token = await fetchToken(response.headers.get('www-authenticate') ?? '', options)
      if (token) headers.authorization = `Bearer ${token}`
      response = await getText(url, { ...options, headers })
    }

    if (response.status !== 200) {
      throw problemError('download-failed', {
        url,
        reason: `the server returned status ${response.status}`,
      })
    }

    const actualDigest = `sha256:${sha256(response.text)}`
    if (actualDigest !== expectedDigest) {
      throw problemError('digest-mismatch', {
        name: `${reference} from ${url}`,
        found: actualDigest,
        expected: expectedDigest,
      })
    }

    return JSON.parse(response.text)
  }

  let imageManifest = await fetchManifest(digest)
  if (imageManifest.manifests) {
    const platformEntry = imageManifest.manifests.find(
      (candidate) =>
        candidate.platform?.os === 'linux' && candidate.platform.architecture === architecture,
    )
    if (!platformEntry) {
      throw problemError('download-failed', {
        url: `${baseUrl}/manifests/${digest}`,
        reason: `no image for linux/${architecture}`,
      })
    }

    imageManifest = await fetchManifest(platformEntry.digest)
  }

  const { accept: _, ...authHeaders } = headers
  return (imageManifest.layers ?? []).reverse().map((layer) => {
    if (!/^sha256:[0-9a-f]{64}$/.test(layer.digest)) {
      throw problemError('download-failed', {
        url: `${baseUrl}/manifests/${digest}`,
        reason: `a layer with the digest "${layer.digest}"`,
      })
    }

    return {
      url: `${baseUrl}/blobs/${layer.digest}`,
      digest: layer.digest,
      size: layer.size,
      headers: authHeaders,
    }
  })
}
