// Downloads and unpacks Debian packages for images and lab machines. apt runs in a temporary
// directory, so nothing is installed on this computer.

import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { CommandResult } from '../machine/machine.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import {
  type DebianMirror,
  listDebianMirrors,
  readAptSettings,
  renderSourcesList,
} from './debian-mirror.js'
import { withParentDeathSignal } from './parent-death-signal.js'

/** A suite on a reachable mirror, with the keyring that verifies it. */
export interface DebianSource {
  suite: string
  mirror: DebianMirror
  keyring: string
  /** Lines for apt.conf. They can contain the password of a proxy. */
  settings: string
}

export interface DebianOptions {
  signal?: AbortSignal | undefined
  /** Without updates and security updates, which not every suite has. */
  onlyRelease?: boolean
}

const keyringPath = '/usr/share/keyrings/debian-archive-keyring.gpg'
/** Oldest first. Each of these suites has a package with the keys of the next one. */
const suitesWithKeys = ['bullseye', 'bookworm']

const withTempDirectory = async <T>(work: (dir: string) => Promise<T>): Promise<T> => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-apt-'))
  return work(dir).finally(() => rm(dir, { recursive: true, force: true }))
}

/** Runs apt-get with `dir` as the root of an empty system, isolated from the local one. */
const aptGet = async (
  dir: string,
  source: DebianSource,
  args: readonly string[],
  signal?: AbortSignal,
): Promise<CommandResult> => {
  for (const directory of [
    'etc/apt/apt.conf.d',
    'etc/apt/preferences.d',
    'var/lib/apt/lists/partial',
    'var/cache/apt/archives/partial',
  ]) {
    await mkdir(join(dir, directory), { recursive: true })
  }

  const isolationSettings = `Dir "${dir}";\nDir::State::status "${dir}/status";\nAPT::Sandbox::User "root";\nAPT::Update::Error-Mode "any";\nAcquire::Languages "none";\n`
  await writeFile(join(dir, 'status'), '')
  await writeFile(join(dir, 'apt.conf'), isolationSettings + source.settings)
  await writeFile(
    join(dir, 'etc/apt/sources.list'),
    renderSourcesList(source.mirror, source.suite, `[signed-by=${source.keyring}] `),
  )

  const argv = withParentDeathSignal([
    'env',
    'LC_ALL=C',
    `APT_CONFIG=${dir}/apt.conf`,
    'apt-get',
    '-qq',
    ...args,
  ])

  return runProcess(argv, {
    name: 'apt-get',
    timeoutMs: 900_000,
    allowFailure: true,
    ...(signal ? { signal } : {}),
  })
}

const redactUrl = ({ url }: DebianMirror): string => url.replace(/\/\/[^/]*@/, '//')

const isUnsigned = ({ stderr }: CommandResult): boolean =>
  /NO_PUBKEY|EXPKEYSIG|Missing key/.test(stderr)

const toAptError = (
  { suite, mirror, keyring }: DebianSource,
  packages: string,
  result: CommandResult,
): Error =>
  isUnsigned(result)
    ? problemError('debian-keys-too-old', { keyring, suite, mirror: redactUrl(mirror) })
    : problemError('debian-packages-failed', {
        packages,
        suite,
        mirror: redactUrl(mirror),
        output: result.stderr.trim().slice(-600),
      })

/** Unpacks all packages in a directory. As in Debian, /bin and the like are links into /usr. */
const unpackAll = async (directory: string, root: string, signal?: AbortSignal): Promise<void> => {
  for (const name of ['bin', 'sbin', 'lib', 'lib64']) {
    await mkdir(join(root, 'usr', name), { recursive: true })
    await symlink(`usr/${name}`, join(root, name))
  }

  const script =
    'dpkg-deb --fsys-tarfile "$1" > "$1.tar" && tar -xf "$1.tar" -C "$2" --keep-directory-symlink --no-same-owner && rm "$1.tar"'
  for (const name of (await readdir(directory)).filter((entry) => entry.endsWith('.deb'))) {
    await runProcess(['sh', '-c', script, 'sh', join(directory, name), root], {
      name: 'dpkg-deb',
      timeoutMs: 300_000,
      ...(signal ? { signal } : {}),
    })
  }
}

type UseDirectory = (directory: string) => Promise<void>

const downloadFrom = (
  source: DebianSource,
  packages: readonly string[],
  use: UseDirectory,
  signal?: AbortSignal,
): Promise<void> =>
  withTempDirectory(async (dir) => {
    for (const args of [
      ['update'],
      ['install', '--yes', '--download-only', '--no-install-recommends', ...packages],
    ]) {
      const result = await aptGet(dir, source, args, signal)
      if (result.exit !== 0) throw toAptError(source, packages.join(', '), result)
    }

    await use(join(dir, 'var/cache/apt/archives'))
  })

const unpackFrom = (
  source: DebianSource,
  packages: readonly string[],
  root: string,
  signal?: AbortSignal,
): Promise<void> =>
  downloadFrom(source, packages, (directory) => unpackAll(directory, root, signal), signal)

/**
 * Ubuntu has Debian's keys only in a package, which is unpacked in `dir` instead of being
 * installed.
 */
const findKeyring = async (dir: string, signal?: AbortSignal): Promise<string> => {
  const configuredPath = process.env.QUORATE_DEBIAN_KEYRING
  if (configuredPath || existsSync(keyringPath)) return configuredPath || keyringPath

  const script = 'cd "$1" && apt-get download -qq debian-archive-keyring'
  const { exit, stderr } = await runProcess(['sh', '-c', script, 'sh', dir], {
    name: 'apt-get',
    timeoutMs: 300_000,
    allowFailure: true,
  })
  if (exit !== 0) {
    throw problemError('host-package-missing', {
      packages: 'debian-archive-keyring',
      reason: stderr.trim().slice(-300),
    })
  }

  await unpackAll(dir, join(dir, 'own'), signal)
  return join(dir, 'own', keyringPath)
}

/** Downloads only the signed Release file of the suite. */
const fetchReleaseFile = (source: DebianSource, signal?: AbortSignal): Promise<CommandResult> =>
  withTempDirectory((dir) =>
    aptGet(
      dir,
      source,
      ['update', '-o', 'Acquire::IndexTargets::deb::Packages::DefaultEnabled=false'],
      signal,
    ),
  )

const withoutUpdates = ({ url }: DebianMirror): DebianMirror => ({ url, hasUpdates: false })

/**
 * Calls `use` with the first mirror that has this suite, and a keyring that verifies it. Needs no
 * root and changes nothing on this computer. Throws debian-packages-failed, debian-keys-too-old,
 * host-package-missing.
 */
export const withDebianSource = <T>(
  suite: string,
  { signal, onlyRelease }: DebianOptions,
  use: (source: DebianSource) => Promise<T>,
): Promise<T> =>
  withTempDirectory(async (dir) => {
    const mirrors = await listDebianMirrors()
    const settings = await readAptSettings()
    const keyring = await findKeyring(dir, signal)

    const failures: Error[] = []
    for (const mirror of mirrors) {
      let source: DebianSource = {
        suite,
        mirror: onlyRelease ? withoutUpdates(mirror) : mirror,
        keyring,
        settings,
      }

      let result = await fetchReleaseFile(source, signal)
      // If the local keyring is too old for the suite, get newer keys from an older suite that it
      // can still verify.
      for (const olderSuite of suitesWithKeys) {
        if (result.exit === 0 || !isUnsigned(result)) break

        const keySource = { ...source, suite: olderSuite, mirror: withoutUpdates(mirror) }
        if ((await fetchReleaseFile(keySource, signal)).exit !== 0) continue

        const keysDir = await mkdtemp(join(dir, 'keys-'))
        await unpackFrom(keySource, ['debian-archive-keyring'], keysDir, signal)
        source = { ...source, keyring: join(keysDir, keyringPath) }
        result = await fetchReleaseFile(source, signal)
      }

      if (result.exit === 0) return await use(source)

      failures.push(toAptError({ ...source, keyring }, 'the list of packages', result))
    }

    throw failures[0]
  })

/**
 * Unpacks packages and their dependencies in the new directory `root`. Runs none of their scripts.
 * Throws as `withDebianSource`.
 */
export const unpackDebian = (
  suite: string,
  packages: readonly string[],
  root: string,
  options: DebianOptions = {},
): Promise<void> =>
  withDebianSource(suite, options, (source) => unpackFrom(source, packages, root, options.signal))

/**
 * Downloads packages and their dependencies to a temporary directory. Throws as `withDebianSource`.
 */
export const withDownloadedPackages = (
  suite: string,
  packages: readonly string[],
  options: DebianOptions,
  use: UseDirectory,
): Promise<void> =>
  withDebianSource(suite, options, (source) => downloadFrom(source, packages, use, options.signal))
