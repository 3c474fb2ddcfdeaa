import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { fillFile, generateTempPath, removeAbandonedTempFiles } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { createChunkWriter, tarEnd, writeTarFile, writeTarText } from '../bundle/tar-write.js'
import { problemError } from '../model/problem.js'
import { blobPath, readImage } from './blobs.js'
import type { LoadedImage } from './loaded.js'
import { indexType, listImageParts, toDescriptor } from './manifest.js'
import { nameByDigest } from './reference.js'

/**
 * Writes a loaded image as an OCI archive for `ctr images import`. The image is also listed as
 * NAME@DIGEST, for pods that refer to it by digest.
 */
const writeArchive = async (
  path: string,
  directory: string,
  { name, digest }: LoadedImage,
  platform?: string,
): Promise<void> => {
  const image = await readImage(directory, digest, platform).catch((error: unknown) => {
    throw problemError(
      'image-store-damaged',
      { folder: directory, reason: `${name}: ${describeError(error)}` },
      { cause: error },
    )
  })

  await removeAbandonedTempFiles(join(directory, 'archive'))
  const manifests = [...new Set([name, nameByDigest(name, digest)])].map((imageName) => ({
    ...toDescriptor(image.top),
    annotations: { 'io.containerd.image.name': imageName },
  }))

  await fillFile(
    path,
    async (file) => {
      const write = createChunkWriter(file)
      await writeTarText(write, 'oci-layout', '{"imageLayoutVersion":"1.0.0"}')
      await writeTarText(
        write,
        'index.json',
        JSON.stringify({ schemaVersion: 2, mediaType: indexType, manifests }),
      )

      for (const part of listImageParts(image)) {
        await writeTarFile(
          write,
          blobPath('', part.digest),
          blobPath(directory, part.digest),
          part.size,
          0o644,
        )
      }

      await write(tarEnd())
    },
    { durable: false },
  )
}

const archives = new Map<string, { path: string; written: Promise<void>; users: number }>()

/**
 * Provides a loaded image as a file. Nodes that need it at the same time share the file. Throws
 * image-store-damaged.
 */
export const withImageArchive = async (
  directory: string,
  image: LoadedImage,
  work: (path: string) => Promise<void>,
  platform?: string,
): Promise<void> => {
  const key = `${directory} ${image.name} ${image.digest} ${platform}`
  const path = generateTempPath(join(directory, 'archive'))
  const archive = archives.get(key) ?? {
    path,
    written: writeArchive(path, directory, image, platform),
    users: 0,
  }

  archives.set(key, archive)
  archive.users++
  try {
    await archive.written
    await work(archive.path)
  } finally {
    if (--archive.users === 0) {
      archives.delete(key)
      await rm(archive.path, { force: true })
    }
  }
}
