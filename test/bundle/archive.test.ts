import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import {
  appendFile,
  chmod,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type Cache, openCache } from '../../src/bundle/cache.js'
import { ensureBundle } from '../../src/bundle/ensure.js'
import { exportBundle } from '../../src/bundle/export.js'
import { importBundle } from '../../src/bundle/import.js'
import { ensureLabPackages, labPackagesLabel } from '../../src/bundle/lab-packages.js'
import { ensureLabRootfs, labRootfsLabels } from '../../src/bundle/lab-rootfs.js'
import { listBundle } from '../../src/bundle/list.js'
import { listReadyBundles } from '../../src/bundle/ready.js'
import { verifyObjects } from '../../src/bundle/verify.js'
import { pacemaker } from '../../src/virtual-ip/pacemaker/manager.js'
import '../compile.js'
import { tinyBundle, tinyPins } from './tiny.js'

let dir: string
let pinsDir: string
let cache: Cache
let archive: string
const emit = () => undefined
const other = () => openCache(join(dir, 'other'))

const verify = async (of: Cache) => {
  const [ready] = await listReadyBundles(of.root, pinsDir)
  return verifyObjects({ at: join(of.root, 'objects'), objects: ready?.bundle.objects ?? {}, emit })
}

const object = async (of: Cache, name: string): Promise<string> => {
  const [found] = (await readdir(join(of.root, 'objects'))).filter((label) =>
    label.startsWith(`${name}-`),
  )
  return join(of.root, 'objects', found ?? '')
}

const ready = (of: Cache) =>
  ensureBundle({
    kubernetesVersion: 'v1.36.3',
    source: 'auto',
    emit,
    cache: of,
    pinsDir,
    neededBytes: 2 ** 60,
  })

const nothingTaken = async () => {
  expect(await readdir(join(dir, 'other/objects')).catch(() => [])).toEqual([])
  expect(await readdir(join(dir, 'other/tmp')).catch(() => [])).toEqual([])
  expect(
    (await readdir(join(dir, 'other')).catch(() => [])).filter((name) => name.startsWith('ready-')),
  ).toEqual([])
}

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-archive-'))
  pinsDir = await tinyPins(join(dir, 'pins'))
  cache = await tinyBundle(join(dir, 'cache'), pinsDir)
  archive = join(dir, 'bundle.tar')
})

afterEach(() => rm(dir, { recursive: true, force: true }))

/** Unpacks the archive, changes its content, and packs it again in the same order. */
const repacked = async (
  change: (at: string) => Promise<unknown>,
  more: string[] = [],
): Promise<void> => {
  await exportBundle(archive, { cache, pinsDir, emit })
  const at = join(dir, 'unpacked')
  await mkdir(at)
  execFileSync('tar', ['-xf', archive, '-C', at])
  await change(at)

  const objects = (await readdir(join(at, 'objects'))).map((label) => `objects/${label}`)
  execFileSync('tar', ['-cf', archive, '-C', at, 'quorate-bundle.json', ...objects, ...more])
}

describe('export and import', () => {
  it('transfer a bundle to another computer, which then finds it ready', async () => {
    expect((await exportBundle(archive, { cache, pinsDir, emit })).sizeBytes).toBeGreaterThan(1000)
    expect(await importBundle(archive, { cache: other(), pinsDir, emit })).toEqual({ items: 5 })

    const bundle = await ready(other())
    expect(bundle.binaries.greet?.startsWith(join(dir, 'other'))).toBe(true)
    expect(execFileSync(bundle.binaries.greet ?? '', { encoding: 'utf8' })).toBe('hello\n')
    expect(bundle.digest).toBe((await ready(cache)).digest)
    expect(await verify(other())).toEqual([])
    expect((await readdir(dir)).filter((name) => name.includes('.part'))).toEqual([])
  })

  it('transfer the root file system of Debian 13, so that such a lab needs no package source', async () => {
    const [, label = ''] = await labRootfsLabels(pinsDir)
    await cache.produce(label, (to) =>
      mkdir(join(to, 'root')).then(() => writeFile(join(to, 'root/version'), '13')),
    )
    await exportBundle(archive, { cache, pinsDir, emit })
    await importBundle(archive, { cache: other(), pinsDir, emit })

    const root = await ensureLabRootfs(await ready(other()), 'debian-13', {
      emit,
      cache: other(),
      dir: pinsDir,
    })

    expect([root, await readFile(join(root, 'version'), 'utf8')]).toEqual([
      join(other().getPath(label), 'root'),
      '13',
    ])
  })

  it("transfer Debian's packages for Pacemaker, so that such a lab needs no package source", async () => {
    await cache.produce(labPackagesLabel('bookworm', pacemaker.packages), (to) =>
      writeFile(join(to, 'packages.tar'), 'packages'),
    )
    await exportBundle(archive, { cache, pinsDir, emit })
    await importBundle(archive, { cache: other(), pinsDir, emit })

    expect(
      await readFile(
        await ensureLabPackages('bookworm', pacemaker.packages, { emit, cache: other() }),
        'utf8',
      ),
    ).toBe('packages')
  })

  it('can be repeated without changing existing files', async () => {
    await exportBundle(archive, { cache, pinsDir, emit })
    const rootfs = join(await object(cache, 'rootfs'), 'root/etc/os-release')
    await importBundle(archive, { cache, pinsDir, emit })
    expect(existsSync(rootfs)).toBe(true)
    expect(await verify(cache)).toEqual([])
  })

  it('report progress up to the total size', async () => {
    const amounts: { step: string; done: number; total: number }[] = []
    const take = (e: { type: string }) =>
      void (e.type === 'step.progress' && amounts.push(e as never))

    await exportBundle(archive, { cache, pinsDir, emit: take })
    await importBundle(archive, { cache: other(), pinsDir, emit: take })
    expect([...new Set(amounts.map((a) => a.step))]).toEqual([
      'bundle/verify',
      'bundle/export',
      'bundle/import',
    ])
    expect(amounts.at(-1)).toMatchObject({ done: 5, total: 5 })
  })

  it('fail if the content does not match its digests, and keep the previous archive', async () => {
    await writeFile(archive, 'of before')
    await appendFile(join(await object(cache, 'hello'), 'greet'), '# touched')

    const failure = await exportBundle(archive, { cache, pinsDir, emit }).catch((e: unknown) => e)
    expect(failure).toMatchObject({ errors: [{ problem: { code: 'Q2006' } }] })
    expect(await readFile(archive, 'utf8')).toBe('of before')
  })

  it('fail without a finished bundle', async () => {
    await expect(exportBundle(archive, { cache: other(), pinsDir, emit })).rejects.toMatchObject({
      problem: { code: 'Q2011' },
    })
  })
})

describe('import for existing hosts', () => {
  const nobody = 65_534

  /** As root, the import runs as a user who cannot give files away. */
  const importAsUser = async () => {
    const isRoot = process.getuid() === 0
    if (isRoot) execFileSync('chown', [`${nobody}`, dir])

    const script = `const { importBundle } = await import(${JSON.stringify(new URL('../../dist/bundle/import.js', import.meta.url))})
const { openCache } = await import(${JSON.stringify(new URL('../../dist/bundle/cache.js', import.meta.url))})
if (${isRoot}) { process.setgroups([]); process.setgid(${nobody}); process.setuid(${nobody}) }
await importBundle('bundle.tar', { cache: openCache('${dir}/other'), pinsDir: '${pinsDir}', emit: () => {}, forLab: false })`
    execFileSync(process.execPath, ['--input-type=module', '-e', script], { cwd: dir })
  }

  it('needs no root, and leaves out the parts for labs', async () => {
    await exportBundle(archive, { cache, pinsDir, emit })
    await importAsUser()

    const desired = {
      kubernetesVersion: 'v1.36.3',
      source: 'auto',
      forLab: false,
      neededBytes: 2 ** 60,
    } as const

    const bundle = await ensureBundle({ ...desired, emit, cache: other(), pinsDir })
    expect(execFileSync(bundle.binaries.greet, { encoding: 'utf8' })).toBe('hello\n')
    expect([bundle.digest, bundle.rootfs, bundle.containerd]).toEqual([
      (await ready(cache)).digest,
      undefined,
      undefined,
    ])
    expect((await readdir(join(dir, 'other/objects'))).map((label) => label.split('-')[0])).toEqual(
      ['hello', 'images', 'layer'],
    )
    expect(await verify(other())).toEqual([])

    await importBundle(archive, { cache: other(), pinsDir, emit })
    expect(existsSync(join((await ready(other())).rootfs, 'etc/os-release'))).toBe(true)
    expect(await verify(other())).toEqual([])
  })

  it('still compares the files with their digests', async () => {
    const label = (await object(cache, 'hello')).split('/').at(-1) ?? ''
    await repacked((at) => appendFile(join(at, 'objects', label, 'greet'), ' '))

    const failure = await importBundle(archive, {
      cache: other(),
      pinsDir,
      emit,
      forLab: false,
    }).catch((e: unknown) => e)

    expect(failure).toMatchObject({ errors: [{ problem: { code: 'Q2006' } }] })

    await nothingTaken()
  })
})

describe('import changes nothing', () => {
  it.each([
    [
      'of an archive with one changed byte',
      (at: string, label: string) => appendFile(join(at, 'objects', label, 'greet'), ' '),
    ],
    [
      'of an archive in which a file became executable',
      (at: string, label: string) => chmod(join(at, 'objects', label, 'greet'), 0o777),
    ],
    [
      'of an archive without a file',
      (at: string, label: string) => rm(join(at, 'objects', label, 'greet')),
    ],
    [
      'of an archive with one more file',
      (at: string, label: string) => writeFile(join(at, 'objects', label, 'more'), ''),
    ],
    [
      'of an archive with another list',
      (at: string, label: string) => writeFile(join(at, 'objects', label, 'manifest.json'), '[]'),
    ],
  ])('%s', async (_, change) => {
    const label = (await object(cache, 'hello')).split('/').at(-1) ?? ''
    await repacked((at) => change(at, label))

    const failure = await importBundle(archive, { cache: other(), pinsDir, emit }).catch(
      (e: unknown) => e,
    )
    expect(failure).toMatchObject({
      errors: [{ problem: { code: 'Q2006', data: { name: expect.stringContaining(label) } } }],
    })

    await nothingTaken()
  })

  const refused = async (reason: RegExp | string) => {
    const failure = await importBundle(archive, { cache: other(), pinsDir, emit }).catch(
      (e: unknown) => e,
    )
    expect(failure).toMatchObject({
      problem: { code: 'Q2008', data: { reason: expect.stringMatching(reason) } },
    })

    await nothingTaken()
  }

  it('if the archive is incomplete', async () => {
    const { sizeBytes } = await exportBundle(archive, { cache, pinsDir, emit })
    await truncate(archive, Math.floor(sizeBytes * 0.6))
    await refused('the archive ends too early')
  })

  it('if the file is not an archive', async () => {
    await refused('there is no such file')
    await writeFile(archive, 'something'.repeat(1000))
    await refused('not a tar archive')
    execFileSync('tar', ['-cf', archive, '-C', pinsDir, 'bundle.yaml'])
    await refused('it does not begin with quorate-bundle.json')
  })

  it('if a name leads out of the archive', async () => {
    await repacked(
      (at) => writeFile(join(at, 'evil'), ''),
      ['--transform', 's,^evil$,objects/../../evil,', 'evil'],
    )
    await refused(/the name "objects\/..\/..\/evil"/)
  })

  it('if a name leads through a link', async () => {
    const label = (await object(cache, 'hello')).split('/').at(-1) ?? ''
    const as = `s,^evil$,objects/${label}/away/evil,`
    await repacked(
      async (at) => {
        await symlink('/tmp', join(at, 'objects', label, 'away'))
        await writeFile(join(at, 'evil'), '')
      },
      ['--transform', as, 'evil'],
    )

    await refused(/leads through a link/)
  })

  it('if the archive contains objects that are not in its index', async () => {
    await repacked((at) => mkdir(join(at, 'objects/more-1')))
    await refused(/objects\/more-1\/?" is not of an object/)
  })

  it('if the index contains paths outside of the archive', async () => {
    await repacked(async (at) => {
      const path = join(at, 'quorate-bundle.json')
      await writeFile(
        path,
        (await readFile(path, 'utf8')).replace('objects/hello', '../../../bin/hello'),
      )
    })

    await refused(/the path "\.\.\/\.\.\/\.\.\/bin\/hello/)
  })

  it('if the bundle is for another architecture', async () => {
    await repacked(async (at) => {
      const index = join(at, 'quorate-bundle.json')
      await writeFile(
        index,
        JSON.stringify({ ...JSON.parse(await readFile(index, 'utf8')), arch: 's390x' }),
      )
    })

    await refused(/for the architecture s390x/)
  })
})

describe('verify', () => {
  it('reports every file that differs', async () => {
    expect(await verify(cache)).toEqual([])

    const rootfs = await object(cache, 'rootfs')
    await writeFile(join(rootfs, 'root/etc/os-release'), 'ID=some\n')
    await rm(join(rootfs, 'root/usr/bin/sh'))
    await symlink('/bin/sh', join(rootfs, 'root/link'))

    const problems = await verify(cache)
    expect(
      problems.map((problem) => String(problem.data.name).replace(/^rootfs-[0-9a-f]+/, 'rootfs')),
    ).toEqual(['rootfs/root/etc/os-release', 'rootfs/root/link', 'rootfs/root/usr/bin/sh'])
  })

  it('detects a changed file even if the list matches it', async () => {
    const hello = await object(cache, 'hello')
    await writeFile(join(hello, 'greet'), 'other')
    await writeFile(join(hello, 'manifest.json'), '[]')
    expect(await verify(cache)).toMatchObject([
      { code: 'Q2006', data: { name: expect.stringMatching(/^hello-.*manifest.json$/) } },
    ])
  })
})

describe('list', () => {
  it('shows existing parts', async () => {
    const rows = await listBundle(cache, 'v1.36.3', pinsDir)
    expect(rows.map(({ name, kind, source, present }) => [name, kind, source, present])).toEqual([
      ['greet', 'program', 'modules', true],
      ['registry.example/greet', 'image', 'quorate', true],
      ['rootfs', 'tree', 'debian', true],
      ['layer', 'tree', 'quorate', true],
      ['store', 'tree', 'quorate', true],
    ])
    expect(rows[0]).toMatchObject({
      version: '1.0.0',
      sizeBytes: 21,
      digest: expect.stringMatching(/^sha256:[0-9a-f]{64}$/),
    })
  })

  it('shows missing parts', async () => {
    expect((await listBundle(other(), 'v1.36.3', pinsDir)).map((row) => row.present)).toEqual([
      false,
      false,
      false,
      false,
      false,
    ])
  })
})
