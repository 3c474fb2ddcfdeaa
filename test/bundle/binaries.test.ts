import { expect, it } from 'vitest'
import {
  newCacheForEachTest,
  resolveAddonWithoutRelease,
  resolveTinyBinaries,
} from './binaries-fixture.js'

newCacheForEachTest()

it('fails with the download error if there is no Go', async () => {
  process.env.PATH = '/nowhere'
  const reason = expect.stringContaining('no digest')

  await expect(resolveTinyBinaries()).rejects.toMatchObject({
    problem: { code: 'Q2012', data: { reason, url: expect.stringContaining('greet') } },
  })
})

it('names the binaries of an add-on that has no release if there is no Go', async () => {
  process.env.PATH = '/nowhere'

  await expect(resolveAddonWithoutRelease()).rejects.toMatchObject({
    problem: { code: 'Q2801', data: { names: 'hello' } },
  })
})
