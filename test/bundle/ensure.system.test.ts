import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { dir, ensure, newPinsForEachTest, pinsDir } from './support/ensure-fixture.js'
import { tinyBundle } from './support/tiny.js'

newPinsForEachTest()

describe('ensureBundle', () => {
  it('does not use a bundle with missing parts', async () => {
    const cache = await tinyBundle(join(dir, 'cache'), pinsDir)
    const [images = ''] = (await readdir(join(cache.root, 'objects'))).filter((label) =>
      label.startsWith('images-'),
    )
    await rm(join(cache.root, 'objects', images), { recursive: true })

    await expect(ensure({ neededBytes: 2 ** 60 })).rejects.toMatchObject({
      problem: { code: 'Q2003' },
    })
  })
})
