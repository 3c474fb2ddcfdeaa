import { createHash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach } from 'vitest'
import { EtcdClient } from '../../../src/client/etcd.js'
import { loopbackDial } from './dial.js'

export const cleanup: (() => unknown)[] = []

const varint = (value) => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)])

const encodeMessage = (blob) => {
  const message = Buffer.concat([
    Buffer.alloc(5),
    Buffer.from([0x1a, ...varint(blob.length)]),
    blob,
  ])

  message.writeUInt32BE(message.length - 5, 1)
  return message
}

/**
 * A member that streams `content` with its checksum in chunks of a given size, and can damage it.
 */
export const startSnapshotMember = async (
  content: Buffer,
  chunkBytes: number,
  corrupt: (file: Buffer) => Buffer = (file) => file,
  endsStream = true,
): Promise<EtcdClient> => {
  const file = Buffer.concat([content, createHash('sha256').update(content).digest()])
  const payload = corrupt(file)
  const server = createServer((_, response) => {
    response.setHeader('content-type', 'application/grpc')
    response.addTrailers({ 'grpc-status': '0' })
    response.write(encodeMessage(Buffer.alloc(0)))
    for (let offset = 0; offset < payload.length; offset += chunkBytes) {
      response.write(encodeMessage(payload.subarray(offset, offset + chunkBytes)))
    }
    if (endsStream) response.end()
  })

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const client = new EtcdClient({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    dial: loopbackDial(),
  })

  cleanup.push(
    () => client.close(),
    () => server.close(),
  )

  return client
}

export const createSnapshotDir = async (): Promise<string> => {
  const path = await mkdtemp(join(tmpdir(), 'quorate-snapshot-'))
  cleanup.push(() => rm(path, { recursive: true }))
  return path
}

export const cleanUpAfterEachTest = (): void => {
  afterEach(async () => {
    for (const undo of cleanup.splice(0)) await undo()
  })
}
