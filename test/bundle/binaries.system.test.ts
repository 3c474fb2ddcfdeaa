import { expect, it } from 'vitest'
import { readGoVersion } from '../../src/bundle/go-build.js'
import type { EventBody } from '../../src/model/event.js'
import {
  newCacheForEachTest,
  resolveAddonWithoutRelease,
  resolveTinyBinaries,
} from './support/binaries-fixture.js'

newCacheForEachTest()

const go = await readGoVersion().catch(() => undefined)

it.skipIf(!go)(
  'binaries are compiled if the releases cannot be downloaded',
  { timeout: 120_000 },
  async () => {
    const events: EventBody[] = []
    expect(await resolveTinyBinaries(events)).toMatchObject({
      source: 'modules',
      programs: { greet: expect.any(String) },
    })
    expect(events).toContainEqual(
      expect.objectContaining({
        type: 'note',
        level: 'warning',
        text: expect.stringContaining('greet'),
      }),
    )
  },
)

it.skipIf(!go)(
  'the binaries of an add-on without a release are compiled, although the source is the releases',
  async () => {
    expect(await resolveAddonWithoutRelease()).toEqual(['releases', expect.any(String)])
  },
)
