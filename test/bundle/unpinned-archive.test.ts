import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { ensureBundle } from '../../src/bundle/ensure.js'
import { exportBundle } from '../../src/bundle/export.js'
import { importBundle } from '../../src/bundle/import.js'
import { pinsDir } from '../../src/bundle/pins.js'
import { pruneCache } from '../../src/bundle/prune.js'
import { listReadyBundles, readyKey, writeReadyBundle } from '../../src/bundle/ready.js'
import { tinyBundle } from './support/tiny.js'

it('an archive brings a version that is not pinned to another computer, with its digest', async ({
  onTestFinished,
}) => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-unpinned-archive-'))
  onTestFinished(() => rm(dir, { recursive: true, force: true }))

  const [emit, desired] = [() => {}, { kubernetesVersion: 'v1.35.4', kubernetesDigest: 'sha256:a' }]
  const cache = await tinyBundle(join(dir, 'here'), pinsDir)
  const [{ bundle }] = await listReadyBundles(cache.root)

  await writeReadyBundle(cache.root, await readyKey(desired), {
    ...bundle,
    ...desired,
    binaries: { kubelet: bundle.binaries.greet },
  })

  const other = openCache(join(dir, 'there'))
  await exportBundle(join(dir, 'bundle.tar'), { cache, emit })
  await importBundle(join(dir, 'bundle.tar'), { cache: other, emit, forLab: false })
  await pruneCache(other, { used: [] })

  const ensure = (kubernetesDigest?: string) =>
    ensureBundle({
      ...desired,
      kubernetesDigest,
      source: 'modules',
      forLab: false,
      emit,
      cache: other,
    })

  expect([await ensure(), await ensure('sha256:a')]).toMatchObject([desired, desired])
  await expect(ensure('sha256:b')).rejects.toMatchObject({
    problem: { code: 'Q2016', data: { expected: 'sha256:b', found: 'sha256:a' } },
  })
})
