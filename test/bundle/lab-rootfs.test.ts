import { mkdir, mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { ensureLabRootfs, labRootfsLabels } from '../../src/bundle/lab-rootfs.js'

it('gives labs the root file system of the bundle, unless that starts haproxy at boot', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-lab-rootfs-'))
  onTestFinished(() => rm(dir, { recursive: true }))

  const options = { emit: () => undefined, cache: openCache(join(dir, 'cache')) }
  const [label = ''] = await labRootfsLabels()
  const repairedDir = await options.cache.produce(label, (outDir) => mkdir(join(outDir, 'root')))
  const bundle = { rootfs: join(dir, 'root') }
  const enabledUnitsDir = join(bundle.rootfs, 'etc/systemd/system/multi-user.target.wants')

  await mkdir(enabledUnitsDir, { recursive: true })
  expect(await ensureLabRootfs(bundle, 'debian-12', options)).toBe(bundle.rootfs)

  await symlink('/lib/systemd/system/haproxy.service', join(enabledUnitsDir, 'haproxy.service'))
  expect(await ensureLabRootfs(bundle, 'debian-12', options)).toBe(join(repairedDir, 'root'))
})
