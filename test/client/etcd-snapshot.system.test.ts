import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { mayMount } from '../machine/support/may-mount.js'
import {
  cleanUpAfterEachTest,
  cleanup,
  createSnapshotDir,
  startSnapshotMember,
} from './support/snapshot-member.js'

cleanUpAfterEachTest()

it.skipIf(!mayMount())('rejects a snapshot whose last part does not fit on the disk', async () => {
  const directory = await createSnapshotDir()
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'none', directory])
  cleanup.unshift(() => execFileSync('umount', [directory]))

  const content = randomBytes(96 * 1024)
  await expect(
    (await startSnapshotMember(content, content.length + 32)).snapshot(join(directory, 's.db')),
  ).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await readdir(directory)).toEqual([])
})
