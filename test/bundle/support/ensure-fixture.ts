import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { openCache } from '../../../src/bundle/cache.js'
import { type BundleOptions, ensureBundle } from '../../../src/bundle/ensure.js'
import { tinyPins } from './tiny.js'

export let dir: string
export let pinsDir: string
const originalPath = process.env.PATH

export const ensure = (overrides: Partial<BundleOptions> = {}) =>
  ensureBundle({
    kubernetesVersion: 'v1.36.3',
    source: 'modules',
    emit: () => undefined,
    cache: openCache(join(dir, 'cache')),
    pinsDir,
    ...overrides,
  })

export const newPinsForEachTest = (): void => {
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'quorate-ensure-'))
    pinsDir = await tinyPins(join(dir, 'pins'))
  })
  afterEach(async () => {
    process.env.PATH = originalPath
    await rm(dir, { recursive: true, force: true })
  })
}
