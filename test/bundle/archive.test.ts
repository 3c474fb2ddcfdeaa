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
import '../support/compile.js'
import { tinyBundle, tinyPins } from './support/tiny.js'

let dir: string
let pinsDir: string
let cache: Cache
let archive: string
const emit = () => undefined
const openOtherCache = () => openCache(join(dir, 'other'))

const verify = async (targetCache: Cache) => {
  const [ready] = await listReadyBundles(targetCache.root, pinsDir)
  return verifyObjects({
    at: join(targetCache.root, 'objects'),
    objects: ready?.bundle.objects ?? {},
    emit,
  })
}

const findObjectDir = async (targetCache: Cache, name: string): Promise<string> => {
  const [objectLabel] = (await readdir(join(targetCache.root, 'objects'))).filter((label) =>
    label.startsWith(`${name}-`),
  )
  return join(targetCache.root, 'objects', objectLabel ?? '')
}

const getReadyBundle = (targetCache: Cache) =>
  ensureBundle({
    kubernetesVersion: 'v1.36.3',
    source: 'auto',
    emit,
    cache: targetCache,
    pinsDir,
    neededBytes: 2 ** 60,
  })

const expectNothingImported = async () => {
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
const repack = async (
  change: (unpackedDir: string) => Promise<unknown>,
  extraArgs: string[] = [],
): Promise<void> => {
  await exportBundle(archive, { cache, pinsDir, emit })
  const unpackedDir = join(dir, 'unpacked')
  await mkdir(unpackedDir)
  execFileSync('tar', ['-xf', archive, '-C', unpackedDir])
  await change(unpackedDir)

  const objects = (await readdir(join(unpackedDir, 'objects'))).map((label) => `objects/${label}`)
  execFileSync('tar', [
    '-cf',
    archive,
    '-C',
    unpackedDir,
    'quorate-bundle.json',
    ...objects,
    ...extraArgs,
  ])
}

describe('export and import', () => {
  it('transfer a bundle to another computer, which then finds it ready', async () => {
    expect((await exportBundle(archive, { cache, pinsDir, emit })).sizeBytes).toBeGreaterThan(1000)
    expect(await importBundle(archive, { cache: openOtherCache(), pinsDir, emit })).toEqual({
      items: 5,
    })

    const bundle = await getReadyBundle(openOtherCache())
    expect(bundle.binaries.greet?.startsWith(join(dir, 'other'))).toBe(true)
    expect(execFileSync(bundle.binaries.greet ?? '', { encoding: 'utf8' })).toBe('hello\n')
    expect(bundle.digest).toBe((await getReadyBundle(cache)).digest)
    expect(await verify(openOtherCache())).toEqual([])
    expect((await readdir(dir)).filter((name) => name.includes('.part'))).toEqual([])
  })

  it('transfer the root file system of Debian 13, so that such a lab needs no package source', async () => {
    const [, label = ''] = await labRootfsLabels(pinsDir)
    await cache.produce(label, (outDir) =>
      mkdir(join(outDir, 'root')).then(() => writeFile(join(outDir, 'root/version'), '13')),
    )
    await exportBundle(archive, { cache, pinsDir, emit })
    await importBundle(archive, { cache: openOtherCache(), pinsDir, emit })

    const root = await ensureLabRootfs(await getReadyBundle(openOtherCache()), 'debian-13', {
      emit,
      cache: openOtherCache(),
      dir: pinsDir,
    })

    expect([root, await readFile(join(root, 'version'), 'utf8')]).toEqual([
      join(openOtherCache().getPath(label), 'root'),
      '13',
    ])
  })

  it("transfer Debian's packages for Pacemaker, so that such a lab needs no package source", async () => {
    await cache.produce(labPackagesLabel('bookworm', pacemaker.packages), (outDir) =>
      writeFile(join(outDir, 'packages.tar'), 'packages'),
    )
    await exportBundle(archive, { cache, pinsDir, emit })
    await importBundle(archive, { cache: openOtherCache(), pinsDir, emit })

    expect(
      await readFile(
        await ensureLabPackages('bookworm', pacemaker.packages, { emit, cache: openOtherCache() }),
        'utf8',
      ),
    ).toBe('packages')
  })

  it('can be repeated without changing existing files', async () => {
    await exportBundle(archive, { cache, pinsDir, emit })
    const rootfs = join(await findObjectDir(cache, 'rootfs'), 'root/etc/os-release')

    await importBundle(archive, { cache, pinsDir, emit })

    expect(existsSync(rootfs)).toBe(true)
    expect(await verify(cache)).toEqual([])
  })

  it('report progress up to the total size', async () => {
    const progress: { step: string; done: number; total: number }[] = []
    const recordProgress = (event: { type: string }) =>
      void (event.type === 'step.progress' && progress.push(event as never))

    await exportBundle(archive, { cache, pinsDir, emit: recordProgress })
    await importBundle(archive, { cache: openOtherCache(), pinsDir, emit: recordProgress })

    expect([...new Set(progress.map((event) => event.step))]).toEqual([
      'bundle/verify',
      'bundle/export',
      'bundle/import',
    ])
    expect(progress.at(-1)).toMatchObject({ done: 5, total: 5 })
  })

  it('fail if the content does not match its digests, and keep the previous archive', async () => {
    await writeFile(archive, 'of before')
    await appendFile(join(await findObjectDir(cache, 'hello'), 'greet'), '# touched')

    const failure = await exportBundle(archive, { cache, pinsDir, emit }).catch(
      (error: unknown) => error,
    )
    expect(failure).toMatchObject({ errors: [{ problem: { code: 'Q2006' } }] })
    expect(await readFile(archive, 'utf8')).toBe('of before')
  })

  it('fail without a finished bundle', async () => {
    await expect(
      exportBundle(archive, { cache: openOtherCache(), pinsDir, emit }),
    ).rejects.toMatchObject({
      problem: { code: 'Q2011' },
    })
  })
})

describe('import for existing hosts', () => {
  const nobody = 65_534

  /** As root, the import runs as a user who cannot change the owner of files. */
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

    const bundle = await ensureBundle({ ...desired, emit, cache: openOtherCache(), pinsDir })
    expect(execFileSync(bundle.binaries.greet, { encoding: 'utf8' })).toBe('hello\n')
    expect([bundle.digest, bundle.rootfs, bundle.containerd]).toEqual([
      (await getReadyBundle(cache)).digest,
      undefined,
      undefined,
    ])
    expect((await readdir(join(dir, 'other/objects'))).map((label) => label.split('-')[0])).toEqual(
      ['hello', 'images', 'layer'],
    )
    expect(await verify(openOtherCache())).toEqual([])

    await importBundle(archive, { cache: openOtherCache(), pinsDir, emit })
    expect(
      existsSync(join((await getReadyBundle(openOtherCache())).rootfs, 'etc/os-release')),
    ).toBe(true)
    expect(await verify(openOtherCache())).toEqual([])
  })

  it('still compares the files with their digests', async () => {
    const label = (await findObjectDir(cache, 'hello')).split('/').at(-1) ?? ''
    await repack((unpackedDir) => appendFile(join(unpackedDir, 'objects', label, 'greet'), ' '))

    const failure = await importBundle(archive, {
      cache: openOtherCache(),
      pinsDir,
      emit,
      forLab: false,
    }).catch((error: unknown) => error)

    expect(failure).toMatchObject({ errors: [{ problem: { code: 'Q2006' } }] })

    await expectNothingImported()
  })
})

describe('import changes nothing', () => {
  it.each([
    [
      'for an archive with one changed byte',
      (unpackedDir: string, label: string) =>
        appendFile(join(unpackedDir, 'objects', label, 'greet'), ' '),
    ],
    [
      'for an archive in which a file became executable',
      (unpackedDir: string, label: string) =>
        chmod(join(unpackedDir, 'objects', label, 'greet'), 0o777),
    ],
    [
      'for an archive without a file',
      (unpackedDir: string, label: string) => rm(join(unpackedDir, 'objects', label, 'greet')),
    ],
    [
      'for an archive with one more file',
      (unpackedDir: string, label: string) =>
        writeFile(join(unpackedDir, 'objects', label, 'more'), ''),
    ],
    [
      'for an archive with another manifest',
      (unpackedDir: string, label: string) =>
        writeFile(join(unpackedDir, 'objects', label, 'manifest.json'), '[]'),
    ],
  ])('%s', async (_, change) => {
    const label = (await findObjectDir(cache, 'hello')).split('/').at(-1) ?? ''
    await repack((unpackedDir) => change(unpackedDir, label))

    const failure = await importBundle(archive, { cache: openOtherCache(), pinsDir, emit }).catch(
      (error: unknown) => error,
    )
    expect(failure).toMatchObject({
      errors: [{ problem: { code: 'Q2006', data: { name: expect.stringContaining(label) } } }],
    })

    await expectNothingImported()
  })

  const expectRejection = async (reason: RegExp | string) => {
    const failure = await importBundle(archive, { cache: openOtherCache(), pinsDir, emit }).catch(
      (error: unknown) => error,
    )
    expect(failure).toMatchObject({
      problem: { code: 'Q2008', data: { reason: expect.stringMatching(reason) } },
    })

    await expectNothingImported()
  }

  it('if the archive is incomplete', async () => {
    const { sizeBytes } = await exportBundle(archive, { cache, pinsDir, emit })
    await truncate(archive, Math.floor(sizeBytes * 0.6))
    await expectRejection('Unexpected end of data')
  })

  it('if the file is not an archive', async () => {
    await expectRejection('there is no such file')
    await writeFile(archive, 'something'.repeat(1000))
    await expectRejection('Invalid tar header')
    execFileSync('tar', ['-cf', archive, '-C', pinsDir, 'bundle.yaml'])
    await expectRejection('it does not begin with quorate-bundle.json')
  })

  it('if a name leads out of the archive', async () => {
    await repack(
      (unpackedDir) => writeFile(join(unpackedDir, 'evil'), ''),
      ['--transform', 's,^evil$,objects/../../evil,', 'evil'],
    )
    await expectRejection(/the name "objects\/..\/..\/evil"/)
  })

  it('if a name leads through a link', async () => {
    const label = (await findObjectDir(cache, 'hello')).split('/').at(-1) ?? ''
    const transform = `s,^evil$,objects/${label}/away/evil,`
    await repack(
      async (unpackedDir) => {
        await symlink('/tmp', join(unpackedDir, 'objects', label, 'away'))
        await writeFile(join(unpackedDir, 'evil'), '')
      },
      ['--transform', transform, 'evil'],
    )

    await expectRejection(/leads through a link/)
  })

  it('if the archive contains objects that are not in its index', async () => {
    await repack((unpackedDir) => mkdir(join(unpackedDir, 'objects/more-1')))
    await expectRejection(/objects\/more-1\/?" is not of an object/)
  })

  it('if the index contains paths outside of the archive', async () => {
    await repack(async (unpackedDir) => {
      const path = join(unpackedDir, 'quorate-bundle.json')
      await writeFile(
        path,
        (await readFile(path, 'utf8')).replace('objects/hello', '../../../bin/hello'),
      )
    })

    await expectRejection(/the path "\.\.\/\.\.\/\.\.\/bin\/hello/)
  })

  it('if the bundle is for another architecture', async () => {
    await repack(async (unpackedDir) => {
      const index = join(unpackedDir, 'quorate-bundle.json')
      await writeFile(
        index,
        JSON.stringify({ ...JSON.parse(await readFile(index, 'utf8')), arch: 's390x' }),
      )
    })

    await expectRejection(/for the architecture s390x/)
  })
})

describe('verify', () => {
  it('reports every file that differs', async () => {
    expect(await verify(cache)).toEqual([])

    const rootfs = await findObjectDir(cache, 'rootfs')
    await writeFile(join(rootfs, 'root/etc/os-release'), 'ID=some\n')
    await rm(join(rootfs, 'root/usr/bin/sh'))
    await symlink('/bin/sh', join(rootfs, 'root/link'))

    const problems = await verify(cache)
    expect(
      problems.map((problem) => String(problem.data.name).replace(/^rootfs-[0-9a-f]+/, 'rootfs')),
    ).toEqual(['rootfs/root/etc/os-release', 'rootfs/root/link', 'rootfs/root/usr/bin/sh'])
  })

  it('detects a changed file even if the manifest matches it', async () => {
    const hello = await findObjectDir(cache, 'hello')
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
    expect(
      (await listBundle(openOtherCache(), 'v1.36.3', pinsDir)).map((row) => row.present),
    ).toEqual([false, false, false, false, false])
  })
})
