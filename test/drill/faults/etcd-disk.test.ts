import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { createDiskImage, dir, useFaultDirectory } from './support/etcd-disk-fixture.js'

useFaultDirectory()

it('takes no space that kubelet needs', async () => {
  expect(await createDiskImage(100)).toMatch(
    /^1 the disk has no room for this fault: it needs 1\d MiB, \d+ MiB are free, and 100 % /,
  )
  expect(existsSync(join(dir, 'image'))).toBe(false)
  expect(existsSync(join(dir, 'image.new'))).toBe(false)
})
