import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect } from 'vitest'
import { withBinaries } from '../../../src/bundle/binaries.js'
import { openCache } from '../../../src/bundle/cache.js'
import { readPins } from '../../../src/bundle/pins.js'
import type { EventBody } from '../../../src/model/event.js'
import { tinyPins } from './tiny.js'

const { PATH } = process.env
let dir: string

/** The releases of these pins cannot be downloaded, because they have no digest. */
export const resolveTinyBinaries = async (events: EventBody[] = []) => {
  const pinsDir = await tinyPins(join(dir, 'pins'))
  const pins = await readPins('v1.36.3', pinsDir)
  const context = {
    cache: openCache(join(dir, 'cache')),
    dir: pinsDir,
    pins,
    emit: (event: EventBody) => events.push(event),
    options: {},
  }

  return withBinaries(
    ['releases', 'modules'],
    context,
    async ({ source, labels }, { cache, options }) => {
      await cache.waitFor([...labels.values()], options.signal ?? expect.unreachable())
      return { source, programs: { greet: cache.find(labels.get('greet') ?? '') } }
    },
  )
}

export const resolveAddonWithoutRelease = async () => {
  const pinsDir = await tinyPins(join(dir, 'pins'))
  const pins = await readPins('v1.36.3', pinsDir)
  const optional = {
    ...pins,
    modules: pins.modules.map((module) => ({ ...module, only: 'hello' })),
    releases: [],
  }

  const context = {
    cache: openCache(join(dir, 'cache')),
    dir: pinsDir,
    pins: optional,
    emit: () => {},
    options: {},
  }

  const { source, labels } = await withBinaries(['releases'], context, async (binaries) => binaries)
  return [source, context.cache.find(labels.get('greet'))]
}

export const newCacheForEachTest = (): void => {
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'quorate-programs-'))
  })
  afterEach(async () => {
    process.env.PATH = PATH
    await rm(dir, { recursive: true, force: true })
  })
}
