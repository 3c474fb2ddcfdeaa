import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { chooseSources } from '../../src/bundle/choose-source.js'
import type { ReleasePin } from '../../src/bundle/pins.js'
import { type RequestInterceptor, startReleaseServer } from './support/release-server.js'

const pins: ReleasePin[] = [{ name: 'runc', url: 'https://dl.example/runc', programs: ['runc'] }]
const { PATH } = process.env
let server: Awaited<ReturnType<typeof startReleaseServer>>

const serve = async (interceptor?: RequestInterceptor) => {
  server = await startReleaseServer({ '/dl.example/runc': Buffer.from('x') }, interceptor)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
}

const choose = () =>
  chooseSources('auto', { releases: pins, processor: getLocalArch() }, () => undefined)

beforeEach(() => serve())

afterEach(async () => {
  process.env.PATH = PATH
  vi.unstubAllEnvs()
  await server.close()
})

it('prefers releases', async () => {
  expect(await choose()).toEqual(['releases', 'modules'])
})

it('compiles if the server does not respond within 2 s, but not without Go', async () => {
  await server.close()
  await serve(() => true)
  expect(await choose()).toEqual(['modules'])

  process.env.PATH = '/nowhere'
  expect(await choose()).toEqual(['releases', 'modules'])
})
