import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { readTar } from './tar-read.js'
import { tarHeader, tarPadding } from './tar-write.js'

/** A replacement for the first bytes of an archive. */
export interface ArchiveHead {
  replacedBytes: number
  content: Buffer
}

const toEntry = (path: string, body: Buffer): Buffer =>
  Buffer.concat([tarHeader(path, body.length, 0o644, '0'), body, tarPadding(body.length)])

const renameIndex = (body: Buffer, name: string): Buffer => {
  const index = JSON.parse(body.toString()) as { manifests: object[] }
  const annotations = { 'io.containerd.image.name': name }
  const manifests = index.manifests.map((manifest) => ({ ...manifest, annotations }))

  return Buffer.from(JSON.stringify({ ...index, manifests }))
}

/**
 * Returns the start with which an archive of `writeImage` imports its image under another name, and
 * with the same digest. `ctr images import` cannot rename: it always sets the name in index.json.
 */
export const renameImageArchive = async (archive: string, name: string): Promise<ArchiveHead> => {
  const source = createReadStream(archive)
  const entries: Buffer[] = []
  let replacedBytes = 0

  try {
    for await (const { path, body } of readTar(source)) {
      if (path !== 'oci-layout' && path !== 'index.json') break

      const content = await buffer(body)
      replacedBytes += toEntry(path, content).length
      entries.push(toEntry(path, path === 'index.json' ? renameIndex(content, name) : content))
    }
  } finally {
    source.destroy()
  }

  if (entries.length !== 2) throw new Error(`${archive} does not begin with an OCI image index`)
  return { replacedBytes, content: Buffer.concat(entries) }
}
