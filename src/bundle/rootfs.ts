// Builds the Debian root file system of lab machines with mmdebstrap, from the `debian` section of
// bundle.yaml. In mmdebstrap's hooks, "$1" is the new root directory.

import { chmod, copyFile, rm, writeFile } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { runProcess, shellQuote } from '../machine/process.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import type { Cache, ProduceOptions } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { debianServers, renderSourcesList } from './debian-mirror.js'
import { type DebianSource, withDebianSource } from './debian-packages.js'
import { ensureHostPackages } from './host-packages.js'
import { withParentDeathSignal } from './parent-death-signal.js'
import type { Pins } from './pins.js'
import { type ReportAmount, shownStep } from './progress.js'

/** Documentation and translations, which a machine does not need. */
const excludedPaths = [
  '/usr/share/man/*',
  '/usr/share/doc/*',
  '/usr/share/locale/*',
  '/usr/share/info/*',
  '/usr/share/lintian/*',
]

/**
 * Writes the dpkg settings after mmdebstrap has extracted the first packages. With mmdebstrap's own
 * option for them, it starts Python for each package, which takes a quarter of the time. dpkg need
 * not sync to disk, because the cache does that once at the end.
 */
const dpkgSetupHook = [
  `printf 'path-exclude=%s\\n' ${excludedPaths.map(shellQuote).join(' ')} > "$1"/etc/dpkg/dpkg.cfg.d/no-documentation`,
  'echo force-unsafe-io > "$1"/etc/dpkg/dpkg.cfg.d/no-sync',
  `rm -rf ${excludedPaths.map((path) => `"\${1:?}"${path}`).join(' ')}`,
].join(' && ')

const renderSetupHook = (debian: Pins['debian']): string =>
  [
    'set -e',
    // Packages enable their services, but quorate must configure them first, so disable them. Use
    // chroot, because this computer may have no systemctl.
    `chroot "$1" systemctl --quiet disable ${debian.disable.join(' ')}`,
    `chroot "$1" systemctl --quiet mask ${debian.mask.join(' ')}`,
    'chroot "$1" systemctl --quiet set-default multi-user.target',
    'rm -f "$1"/etc/ssh/ssh_host_* "$1"/etc/machine-id "$1"/var/lib/dbus/machine-id; : > "$1"/etc/machine-id',
    'rm -rf "$1"/var/cache/apt/* "$1"/var/lib/apt/lists/* "$1"/var/log/*.log "$1"/etc/dpkg/dpkg.cfg.d/no-sync',
    'mkdir -p "$1"/var/lib/quorate "$1"/opt/cni/bin "$1"/usr/local/share/quorate',
  ].join('; ')

/** The name of the root file system's directory in the cache. */
export const rootfsLabel = (debian: Pins['debian']): string =>
  `rootfs-${computeCacheKey(debian, dpkgSetupHook, renderSetupHook(debian), process.arch)}`

/**
 * Resets apt to Debian's servers. The local settings can contain passwords, and an exported root
 * file system is used on other computers.
 */
const renderMirrorResetHook = (suite: string): string =>
  `rm -f "$1"/etc/apt/apt.conf.d/99mmdebstrap "$1"/etc/apt/sources.list.d/*; printf %s ${shellQuote(renderSourcesList(debianServers, suite))} > "$1"/etc/apt/sources.list`

const stages = [
  'fetching package lists',
  'fetching packages',
  'extracting',
  'installing',
  'setting up',
]

/**
 * Creates the Debian root file system of machines in `dir`/root, from the package sources of this
 * computer. It contains no keys: each machine gets its own host keys. Throws root-filesystem-failed
 * with the last lines of mmdebstrap's output.
 */
const buildRootfs = async (
  dir: string,
  debian: Pins['debian'],
  source: DebianSource,
  reportProgress: ReportAmount,
  signal?: AbortSignal,
): Promise<void> => {
  const settingsPath = join(dir, 'apt.conf')
  const sourcesPath = join(dir, 'sources.list')
  await writeFile(settingsPath, source.settings, { mode: 0o600 })
  await writeFile(sourcesPath, renderSourcesList(source.mirror, debian.suite), { mode: 0o600 })

  // If the user _apt can reach `dir`, apt verifies as that user, who may not reach the original.
  const keyringPath = join(dir, `keyring${extname(source.keyring)}`)
  await copyFile(source.keyring, keyringPath)
  await chmod(keyringPath, 0o644)

  const argv: [string, ...string[]] = [
    'mmdebstrap',
    '--variant=minbase',
    '--mode=root',
    `--keyring=${keyringPath}`,
    `--aptopt=${settingsPath}`,
    `--include=${debian.packages.join(',')}`,
    `--extract-hook=${dpkgSetupHook}`,
    `--customize-hook=${renderSetupHook(debian)}`,
    `--customize-hook=${renderMirrorResetHook(debian.suite)}`,
    debian.suite,
    join(dir, 'root'),
    sourcesPath,
  ]

  let stage = 0
  const showStage = (): void => reportProgress(stage, stages.length, 'stages', stages[stage])
  showStage()

  const onLine = (line: string): void => {
    const next = parseStage(line)
    if (next <= stage) return
    stage = next
    showStage()
  }

  const result = await runProcess(withParentDeathSignal(argv, { inOwnNamespaces: true }), {
    name: 'mmdebstrap',
    timeoutMs: 900_000,
    allowFailure: true,
    onLine,
    ...(signal ? { signal } : {}),
  })
  if (result.exit !== 0) {
    throw problemError('root-filesystem-failed', { output: result.stderr.trim().slice(-600) })
  }

  await Promise.all([rm(settingsPath), rm(sourcesPath), rm(keyringPath)])
  reportProgress(stages.length, stages.length, 'stages')
}

/** Returns the path of a root file system, and creates it if the cache does not contain it. */
export const ensureRootfs = async (
  cache: Cache,
  debian: Pins['debian'],
  emit: Emit,
  options: ProduceOptions,
): Promise<string> => {
  const label = rootfsLabel(debian)
  if (!cache.find(label)) await ensureHostPackages(emit, 'rootfs', options.signal)

  const build = (outDir: string, reportProgress: ReportAmount): Promise<void> =>
    withDebianSource(debian.suite, options, (source) =>
      buildRootfs(outDir, debian, source, reportProgress, options.signal),
    )

  const produce = (reportProgress: ReportAmount) =>
    cache.produce(label, (outDir) => build(outDir, reportProgress), options)
  const dir = await shownStep(
    emit,
    'bundle/rootfs',
    'Debian root file system',
    produce,
    options.signal,
  )
  return join(dir, 'root')
}

/** Returns the index in `stages` that a line of mmdebstrap's output announces, or -1. */
const parseStage = (line: string): number =>
  [
    /update/,
    /downloading packages/,
    /extracting archives/,
    /installing (essential|remaining) packages/,
    /running --customize-hook/,
  ].findLastIndex((pattern) => pattern.test(line))
