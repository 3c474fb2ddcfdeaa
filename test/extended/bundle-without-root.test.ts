import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { afterAll, afterEach, expect, it, vi } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { unpackDebian, withDebianSource } from '../../src/bundle/debian-packages.js'
import { findBundle } from '../../src/bundle/ready.js'
import { ensureRootfs } from '../../src/bundle/rootfs.js'
import { defaults } from '../../src/config/defaults.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const dir = mkdtempSync('/var/tmp/quorate-no-root-')
afterAll(() => rmSync(dir, { recursive: true, force: true }))
afterEach(() => vi.unstubAllEnvs())

const { kubernetesVersion } = defaults
const bundle = await findBundle({ kubernetesVersion })
const nobody = 65_534

it.skipIf(!bundle || !mayUnshare())(
  'a user without root builds the bundle for existing hosts, with a working nft',
  async () => {
    // The binaries are copied, because compiling them takes minutes.
    const objects = join(dir, 'cache/objects')
    mkdirSync(objects, { recursive: true })
    for (const directory of new Set(Object.values(bundle?.binaries ?? {}).map(dirname))) {
      cpSync(directory, join(objects, basename(directory)), { recursive: true })
    }
    execFileSync('chown', ['-R', `${nobody}`, dir])
    chownSync(dir, nobody, nobody)

    // Everything is loaded as root, because others may not be able to read the clone.
    const script = `import { cpSync } from 'node:fs'
const { ensureBundle } = await import(${JSON.stringify(new URL('../../dist/bundle/ensure.js', import.meta.url))})
cpSync(${JSON.stringify(new URL('../../bundle', import.meta.url).pathname)}, '${dir}/pins', { recursive: true })
process.setgroups([]); process.setgid(${nobody}); process.setuid(${nobody})
const options = { kubernetesVersion: '${kubernetesVersion}', source: '${bundle?.source}', forLab: false, pinsDir: '${dir}/pins', emit: () => {} }
console.log(JSON.stringify(await ensureBundle(options)))`

    writeFileSync(join(dir, 'build.mjs'), script)
    const env = { ...process.env, HOME: dir, QUORATE_CACHE: join(dir, 'cache') }
    const builtBundle = JSON.parse(
      execFileSync(process.execPath, ['build.mjs'], { cwd: dir, env, encoding: 'utf8' }),
    )

    expect(builtBundle.digest).toBe(bundle?.digest)
    expect(readdirSync(objects).filter((label) => /^(rootfs|store)-/.test(label))).toEqual([])

    const { archive } = builtBundle.images.find(({ reference }) => reference.includes('kube-proxy'))
    const root = join(dir, 'image')
    mkdirSync(root)

    const [{ Layers }] = JSON.parse(
      execFileSync('tar', ['-xOf', archive, 'manifest.json'], { encoding: 'utf8' }),
    )
    execFileSync('sh', ['-c', 'tar -xOf "$1" "$2" | tar -xC "$3"', 'sh', archive, Layers[0], root])

    const files = { '/proc/.keep': '', '/dev/.keep': '' }
    expect(await runInSandbox(root, files, ['/usr/sbin/nft', '--json', 'list', 'tables'])).toEqual({
      exit: 0,
      output: expect.stringContaining('metainfo'),
    })
    expect(existsSync(join(root, 'etc/protocols'))).toBe(true)
  },
)

it('the keys of Debian 11 are sufficient for Debian 13, and other keys are named as the cause', async () => {
  const oldKeysRoot = join(dir, 'old-keys')
  await unpackDebian('bookworm', ['debian-archive-keyring'], oldKeysRoot, { onlyRelease: true })
  const keyringPath = (name: string) =>
    join(oldKeysRoot, `usr/share/keyrings/debian-archive-${name}.gpg`)
  vi.stubEnv('QUORATE_DEBIAN_KEYRING', keyringPath('bullseye-automatic'))

  expect(await withDebianSource('trixie', {}, async ({ keyring }) => keyring)).not.toBe(
    keyringPath('bullseye-automatic'),
  )

  vi.stubEnv('QUORATE_DEBIAN_KEYRING', keyringPath('removed-keys'))
  await expect(withDebianSource('trixie', {}, async () => {})).rejects.toMatchObject({
    problem: { code: problemCodes['debian-keys-too-old'] },
  })
})

it.skipIf(!mayUnshare())('a private keyring works with a cache that all can read', async () => {
  const keyring = join(mkdtempSync(join(dir, 'private-')), 'keys.gpg')
  cpSync('/usr/share/keyrings/debian-archive-keyring.gpg', keyring, { dereference: true })
  vi.stubEnv('QUORATE_DEBIAN_KEYRING', keyring)

  const cacheDir = join(dir, 'public')
  mkdirSync(cacheDir)
  for (const path of [dir, cacheDir]) chmodSync(path, 0o755)

  // As on Ubuntu, the directory of apt's own keys has none of Debian's.
  const wrapper = `#!/bin/sh\nexec /usr/bin/mmdebstrap --keyring=${cacheDir} "$@"\n`
  writeFileSync(join(dirname(keyring), 'mmdebstrap'), wrapper, { mode: 0o755 })
  vi.stubEnv('PATH', `${dirname(keyring)}:${process.env.PATH}`)

  // The unknown package ends the build early, but after apt has verified the lists.
  const debian = { suite: 'bookworm', packages: ['quorate-absent'], disable: [], mask: [] }
  await expect(ensureRootfs(openCache(cacheDir), debian, () => {}, {})).rejects.toThrow(
    'Unable to locate package quorate-absent',
  )
})

it('a mirror that does not respond is named without its password', async () => {
  vi.stubEnv('QUORATE_DEBIAN_MIRROR', 'http://user:secret@127.0.0.1:1/debian')
  const { problem } = await unpackDebian('bookworm', ['netbase'], join(dir, 'none')).catch(
    (error) => error,
  )

  expect(problem).toMatchObject({
    code: problemCodes['debian-packages-failed'],
    data: { mirror: 'http://127.0.0.1:1/debian' },
  })
  expect(JSON.stringify(problem)).not.toContain('secret')
})
