// The registry mirror from which lab machines pull, because a lab's network has no route to the
// outside. "Loaded" images are those that the user added with `quorate image load`.

import { open } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { blobPath, findFileSize, readManifest } from './blobs.js'
import { findLoadedDigest } from './loaded.js'
import type { Manifest } from './manifest.js'
import type { Pull } from './pull.js'
import { asPullError, PullError } from './pull-error.js'
import { formatImageName, type ImageReference, isDigest, parseImageName } from './reference.js'

export interface ServerOptions {
  /** The directory of the cache that `pull` fills. */
  cache: string
  pull(reference: ImageReference): Promise<Pull>
  /** The directory with the loaded images of a lab. */
  getLoadedDirectory(lab: string): string
  log(line: string): void
  /** The longest wait for a download before the response begins. containerd gives up after 30 s. */
  responseTimeoutMs?: number
}

/**
 * A mirror gets the registry in the parameter `ns` (OCI Distribution Specification, "Registry
 * Proxying"). The lab is part of its address.
 */
const route = /^\/([a-z0-9-]+)\/v2\/(.+)\/(manifests|blobs)\/([^/]+)$/

const statusByFailure = { missing: 404, refused: 403, failed: 502 } as const

/**
 * Sends an error as the HTTP reason phrase, because containerd uses HEAD, which has no body.
 * containerd reports the phrase, and the kubelet copies it to the pod's events.
 */
const refuse = (response: ServerResponse, status: number, reason: string): void => {
  response
    .writeHead(status, reason.replace(/[^ -~]+/g, ' ').slice(0, 500), { 'content-length': 0 })
    .end()
}

/**
 * A read-only registry mirror for labs. It never forwards a request: it extracts the image name,
 * and serves the image from the lab's loaded images or from the cache.
 */
export const createImageServer = ({
  cache,
  pull,
  getLoadedDirectory,
  log,
  responseTimeoutMs = 20_000,
}: ServerOptions): Server => {
  /** The blobs of downloads that are in progress or have failed. */
  const pendingBlobs = new Map<string, { size: number; complete: Promise<void> }>()

  const resolveManifest = async (lab: string, reference: ImageReference): Promise<Manifest> => {
    const loadedDigest = await findLoadedDigest(getLoadedDirectory(lab), reference)
    if (loadedDigest) return readManifest(getLoadedDirectory(lab), loadedDigest)

    const timeout = sleep(responseTimeoutMs, undefined, { ref: false })
    const { image, complete } = await pull(reference)
    for (const { digest, size } of image.blobs) pendingBlobs.set(digest, { size, complete })

    complete.then(
      () => {
        for (const { digest } of image.blobs) pendingBlobs.delete(digest)
      },
      (error: Error) => log(`${formatImageName(reference)}: ${error.message}`),
    )

    await Promise.race([complete, timeout])
    return image.top
  }

  /** Whether the blob has arrived in time. Throws the error of its download. */
  const waitForBlob = (
    path: string,
    complete: Promise<void>,
    withinMs: number,
    signal: AbortSignal,
  ): Promise<boolean> => {
    let isSettled = false

    const markSettled = (): void => {
      isSettled = true
    }

    complete.catch(fallBackTo(undefined)).then(markSettled)

    const attempt = async (): Promise<true | undefined> => {
      if ((await findFileSize(path)) !== undefined) return true
      return isSettled ? complete.then(() => true) : undefined
    }

    return until({ waitsFor: null, everyMs: 200, withinMs, signal }, attempt, () => false)
  }

  const sendBlob = async (
    lab: string,
    digest: string,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> => {
    const closed = new AbortController()
    response.once('close', () => closed.abort())

    const download = pendingBlobs.get(digest)
    const loadedPath = blobPath(getLoadedDirectory(lab), digest)
    const path =
      (await findFileSize(loadedPath)) === undefined ? blobPath(cache, digest) : loadedPath
    const size = (await findFileSize(path)) ?? download?.size
    if (size === undefined) throw new PullError('missing', 'no such blob')

    // If the download takes long, send the headers first, so that containerd does not give up.
    const isLate =
      download && !(await waitForBlob(path, download.complete, responseTimeoutMs, closed.signal))
    // containerd continues an interrupted transfer from this position.
    const rangeStart = Number(/^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1] ?? 0)
    const start = rangeStart < size ? rangeStart : 0

    response.writeHead(start > 0 ? 206 : 200, {
      'content-type': 'application/octet-stream',
      'content-length': size - start,
      ...(start > 0 ? { 'content-range': `bytes ${start}-${size - 1}/${size}` } : {}),
    })

    if (request.method === 'HEAD') return void response.end()

    response.flushHeaders()
    if (isLate) await waitForBlob(path, download.complete, Number.POSITIVE_INFINITY, closed.signal)
    await pipeline((await open(path)).createReadStream({ start, highWaterMark: 1 << 18 }), response)
  }

  const handleRequest = async (
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> => {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      return refuse(response, 405, 'lab machines can only pull images')
    }

    const [path = '', query] = (request.url ?? '').split('?')
    const [, lab = '', repository, kind, version = ''] = route.exec(path) ?? []
    const registry = new URLSearchParams(query).get('ns') ?? 'docker.io'
    const reference =
      kind && parseImageName(`${registry}/${repository}${isDigest(version) ? '@' : ':'}${version}`)
    if (!reference) return refuse(response, 404, 'not the address of an image')
    if (kind === 'blobs') {
      return reference.digest
        ? sendBlob(lab, reference.digest, request, response)
        : refuse(response, 404, 'no such blob')
    }

    const { mediaType, size, digest, bytes } = await resolveManifest(lab, reference)
    response
      .writeHead(200, {
        'content-type': mediaType,
        'content-length': size,
        'docker-content-digest': digest,
      })
      .end(bytes)
  }

  return createServer((request, response) => {
    handleRequest(request, response).catch((thrown: unknown) => {
      const { kind, message, cause } = asPullError(thrown)
      log(`${request.url}: ${message}${typeof cause === 'string' ? ` (${cause})` : ''}`)
      if (response.headersSent) response.destroy()
      else refuse(response, statusByFailure[kind], message)
    })
  })
}
