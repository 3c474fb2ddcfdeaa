import { mkdir, mkdtemp, readdir, rm, symlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { openCache } from '../../../src/bundle/cache.js'
import { ensureBundle, prepareBundle } from '../../../src/bundle/ensure.js'
import { readPins } from '../../../src/bundle/pins.js'
import { rootfsLabel } from '../../../src/bundle/rootfs.js'
import { defaults } from '../../../src/config/defaults.js'
import { buildReleaseMirror } from '../../bundle/support/mirror.js'
import { startReleaseServer } from '../../bundle/support/release-server.js'

const bundleOptions = {
  kubernetesVersion: defaults.kubernetesVersion,
  source: 'auto',
  emit: () => undefined,
} as const

const dir = await mkdtemp('/var/tmp/quorate-from-releases-')

afterAll(async () => {
  vi.unstubAllEnvs()
  await rm(dir, { recursive: true, force: true })
})

it('prepares the disks of machines during a download, and continues after its failure', async ({
  onTestFinished,
}) => {
  const original = await ensureBundle(bundleOptions)
  const { files, pinsDir } = await buildReleaseMirror([original], dir, { isCompressed: false })
  const cache = openCache(join(dir, 'cache'))

  const listNames = async (directory: string): Promise<string[]> =>
    (await readdir(join(cache.root, directory)).catch(() => [])).map((label) =>
      label.replace(/-[^-]*$/, ''),
    )

  // The root file system does not depend on the source of the binaries.
  await mkdir(join(cache.root, 'objects'), { recursive: true })
  await symlink(
    dirname(original.rootfs),
    cache.getPath(rootfsLabel((await readPins(bundleOptions.kubernetesVersion)).debian)),
  )

  const earlyImages = expect.arrayContaining([
    'image-etcd',
    'image-coredns',
    'image-pause',
    'image-agnhost',
  ])

  const expectEarlyImages = async (): Promise<void> =>
    expect(await listNames('objects')).toEqual(earlyImages)
  let isDamaged = true
  const server = await startReleaseServer(files, async ({ method, url = '' }, response) => {
    if (!isDamaged || method !== 'GET' || !url.includes('kubernetes-server')) return false
    await vi.waitFor(expectEarlyImages, 60_000).catch(() => undefined)
    response.end('something else')
    return true
  })

  onTestFinished(server.close)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
  const build = () => prepareBundle({ ...bundleOptions, source: 'releases', cache, pinsDir })

  await expect(build()).rejects.toMatchObject({ problem: { code: 'Q2006' } })
  await expectEarlyImages()
  expect(await listNames('tmp')).toEqual([])

  isDamaged = false
  const [first, second] = await Promise.all([build(), build()])
  expect(second.bundle).toEqual(first.bundle)
  expect(first.bundle.digest).toBe(original.digest)
  expect(first.bundle.images.map(({ digest }) => digest)).toEqual(
    original.images.map(({ digest }) => digest),
  )

  const unpacked = await readdir(
    join(first.bundle.containerd, 'io.containerd.snapshotter.v1.overlayfs/snapshots'),
  )
  expect(unpacked).toHaveLength(original.images.length)
})
