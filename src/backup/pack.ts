import { createReadStream } from 'node:fs'
import { tarEnd, tarHeader, tarPadding } from '../bundle/tar-write.js'
import { encrypt } from './age-stream.js'
import { compress } from './compress.js'
import type { Encrypter } from './keys.js'
import { type Manifest, manifestName, snapshotName } from './manifest.js'

const secretMode = 0o600

/** All files of a backup except the manifest and the snapshot, by name. */
export type BackupFileContents = Readonly<Record<string, string | Buffer>>

async function* streamTarArchive(
  manifest: Manifest,
  texts: BackupFileContents,
  snapshotPath: string,
): AsyncGenerator<Buffer> {
  const files = { [manifestName]: JSON.stringify(manifest, undefined, 2), ...texts }
  for (const [name, text] of Object.entries(files)) {
    const bytes = Buffer.from(text)
    yield Buffer.concat([
      tarHeader(name, bytes.length, secretMode, '0'),
      bytes,
      tarPadding(bytes.length),
    ])
  }

  const size = manifest.files[snapshotName]?.bytes ?? 0
  yield tarHeader(snapshotName, size, secretMode, '0')
  yield* createReadStream(snapshotPath, { highWaterMark: 1 << 20 })
  yield Buffer.concat([tarPadding(size), tarEnd()])
}

/**
 * Creates a backup: a tar archive with the manifest first and the snapshot last, compressed and
 * encrypted.
 */
export const packBackup = async (
  manifest: Manifest,
  texts: BackupFileContents,
  snapshotPath: string,
  encrypter: Encrypter,
): Promise<AsyncIterable<Uint8Array>> =>
  encrypt(compress(streamTarArchive(manifest, texts, snapshotPath)), await encrypter())
