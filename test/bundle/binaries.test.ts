import { expect, it } from 'vitest'
import { bundleCodes } from '../../src/model/codes/bundle.js'
import {
  newCacheForEachTest,
  resolveAddonWithoutRelease,
  resolveTinyBinaries,
} from './support/binaries-fixture.js'

newCacheForEachTest()

it('fails with the download error if there is no Go', async () => {
  process.env.PATH = '/nowhere'
  const reason = expect.stringContaining('no digest')

  await expect(resolveTinyBinaries()).rejects.toMatchObject({
    problem: { code: 'Q2012', data: { reason, url: expect.stringContaining('greet') } },
  })
})

it.each(['Q2007 download-failed', 'Q2012 no-bundle-source'] as const)(
  '%s has advice for a refused address, and none that sudo-rs ignores',
  (code) => {
    expect(bundleCodes[code].remedy).toMatch(/bundle export.*bundle import/)
    expect(bundleCodes[code].explain).not.toContain('sudo -E')
  },
)

it('names the binaries of an add-on that has no release if there is no Go', async () => {
  process.env.PATH = '/nowhere'

  await expect(resolveAddonWithoutRelease()).rejects.toMatchObject({
    problem: { code: 'Q2801', data: { names: 'hello' } },
  })
})
