import { createHash, randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import {
  cleanUpAfterEachTest,
  createSnapshotDir,
  startSnapshotMember,
} from './support/snapshot-member.js'

cleanUpAfterEachTest()

it.each([1, 31, 32, 33, 500, 4096, 100_000])(
  'verifies the checksum for every size of messages (%i bytes a message)',
  async (chunk) => {
    const content = randomBytes(chunk < 32 ? 512 : 8192)
    const directory = await createSnapshotDir()

    const result = await (await startSnapshotMember(content, chunk)).snapshot(
      join(directory, 's.db'),
    )

    expect(result).toMatchObject({
      bytes: content.length + 32,
      sha256: createHash('sha256').update(content).digest('hex'),
    })
  },
)

it.each<[string, (file: Buffer) => Buffer]>([
  [
    'a flipped bit in the content',
    (file) =>
      Buffer.concat([
        file.subarray(0, 100),
        Buffer.from([(file[100] ?? 0) ^ 1]),
        file.subarray(101),
      ]),
  ],
  [
    'a flipped bit in the checksum',
    (file) => Buffer.concat([file.subarray(0, -1), Buffer.from([(file.at(-1) ?? 0) ^ 1])]),
  ],
  ['a stream that ends early', (file) => file.subarray(0, 4096)],
  ['a stream without its checksum', (file) => file.subarray(0, -32)],
  ['an empty stream', () => Buffer.alloc(0)],
])('rejects %s and leaves no file', async (_, corrupt) => {
  const directory = await createSnapshotDir()
  const path = join(directory, 's.db')

  await expect(
    (await startSnapshotMember(randomBytes(8192), 1000, corrupt)).snapshot(path),
  ).rejects.toMatchObject({ problem: { code: 'Q7522' } })
  expect(existsSync(path)).toBe(false)
  expect(await readdir(directory)).toEqual([])
})

it('gives up when the member sends nothing more', async () => {
  const directory = await createSnapshotDir()
  const client = await startSnapshotMember(
    randomBytes(8192),
    1000,
    (file) => file.subarray(0, 4096),
    false,
  )

  await expect(client.snapshot(join(directory, 's.db'), { idleMs: 500 })).rejects.toMatchObject({
    timedOut: true,
  })
  expect(await readdir(directory)).toEqual([])
})
