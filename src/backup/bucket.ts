import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import { S3Client, S3Error, type S3Upload } from '../client/s3.js'
import { findS3Access } from '../client/s3-access.js'
import { TransportError } from '../client/transport.js'
import { dialDirectly } from '../machine/dial.js'
import { problemError } from '../model/problem.js'
import type { BackupLocation } from './location.js'
import { parseBackupName } from './manifest.js'

/** `s3://bucket` or `s3://bucket/directory`. */
export const bucketUrl = /^s3:\/\/([^/]+)(?:\/(.*))?$/

/** S3 requires at least 5 MiB and accepts 10,000 parts. */
const partBytes = 8 * 1024 ** 2

/** Regroups a stream into equal parts for a multipart upload. The last part can be smaller. */
async function* splitIntoParts(
  source: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  let pieces: Uint8Array[] = []
  let bufferedBytes = 0
  for await (const piece of source) {
    pieces.push(piece)
    bufferedBytes += piece.length
    onBytes(piece.length)

    while (bufferedBytes >= partBytes) {
      const buffer = Buffer.concat(pieces)
      yield buffer.subarray(0, partBytes)
      pieces = [buffer.subarray(partBytes)]
      bufferedBytes -= partBytes
    }
  }

  if (bufferedBytes > 0) yield Buffer.concat(pieces)
}

/** Opens a backup location in an S3 bucket. Its methods throw backup-bucket-unusable. */
export const openBucket = (url: string, bucket: string, directory: string): BackupLocation => {
  const prefix = directory === '' ? '' : directory.replace(/\/*$/, '/')

  const connect = async (): Promise<{
    client: S3Client
    toProblem: (error: unknown) => unknown
  }> => {
    const access = await findS3Access().catch((cause: unknown) => {
      throw problemError(
        'backup-bucket-unusable',
        { place: url, reason: describeError(cause) },
        { cause },
      )
    })

    const toProblem = (cause: unknown): unknown => {
      if (!(cause instanceof S3Error || cause instanceof TransportError)) return cause

      return problemError(
        'backup-bucket-unusable',
        { place: `${url} at ${access.endpoint}`, reason: describeError(cause) },
        { cause },
      )
    }

    return { client: new S3Client(access, bucket, dialDirectly), toProblem }
  }

  const withClient = async <T>(work: (client: S3Client) => Promise<T>): Promise<T> => {
    const { client, toProblem } = await connect()
    try {
      return await work(client)
    } catch (error) {
      throw toProblem(error)
    } finally {
      client.close()
    }
  }

  /** Aborts backup uploads older than a day, which a killed process or a power loss left behind. */
  const abortAbandonedUploads = async (client: S3Client): Promise<void> => {
    const isOld = ({ key, at }: S3Upload): boolean =>
      parseBackupName(key.slice(prefix.length)) !== undefined &&
      Date.parse(at) < Date.now() - 86_400_000

    for (const upload of (await client.uploads(prefix)).filter(isOld)) {
      await client.abortUpload(upload)
    }
  }

  const list = async (): Promise<{ name: string; bytes: number }[]> => {
    const objects = await withClient((client) => client.list(prefix))
    return objects.map(({ key, bytes }) => ({ name: key.slice(prefix.length), bytes }))
  }

  return {
    name: url,
    list,
    prepare: async () => {
      await list()
      // Best effort: the credentials may not include the permission to list uploads.
      await withClient(abortAbandonedUploads).catch(fallBackTo(undefined))
    },
    write: (name, source) =>
      withClient(async (client) => {
        let bytes = 0

        const count = (length: number): void => {
          bytes += length
        }

        await client.upload(prefix + name, splitIntoParts(source, count))
        return bytes
      }),
    read: async function* (name) {
      const { client, toProblem } = await connect()
      try {
        yield* client.read(prefix + name)
      } catch (error) {
        throw toProblem(error)
      } finally {
        client.close()
      }
    },
    remove: (name) => withClient((client) => client.remove(prefix + name)),
  }
}
