import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished, vi } from 'vitest'
import { requireKubernetesAvailable } from '../../src/bundle/unpinned.js'
import { defaults } from '../../src/config/defaults.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { newStateForEachTest, root } from '../operate/support/state-root.js'

newStateForEachTest()

it('requests only the checksum of an unpinned version to see whether it exists', async () => {
  const withPatch = (patch: string) => defaults.kubernetesVersion.replace(/\d+$/, patch)
  const requests: string[] = []
  const mirror = createServer(({ url }, response) => {
    requests.push(url)
    response.writeHead(url.includes(withPatch('98')) ? 200 : 404).end('a'.repeat(128))
  })
  await once(mirror.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void mirror.close())

  vi.stubEnv('QUORATE_RELEASES_URL', `http://127.0.0.1:${mirror.address().port}`)
  vi.stubEnv('QUORATE_CACHE', root)
  const options = { signal: new AbortController().signal }

  await requireKubernetesAvailable(defaults.kubernetesVersion, options)
  expect(requests).toEqual([])

  await requireKubernetesAvailable(withPatch('98'), options)
  expect(requests).toEqual([expect.stringMatching(/\.sha512$/)])

  await expect(requireKubernetesAvailable(withPatch('99'), options)).rejects.toMatchObject({
    problem: { code: problemCodes['kubernetes-programs-unavailable'] },
  })
})
