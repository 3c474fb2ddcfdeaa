import { join } from 'node:path'
import { cacheRoot, openCache } from '../../../src/bundle/cache.js'
import { computeCacheKey } from '../../../src/bundle/cache-key.js'
import { unpackDebian } from '../../../src/bundle/debian-packages.js'

/** Debian's oldest and newest suites. Ubuntu's package versions are between them. */
export const suites = ['bullseye', 'sid']

const packages = [
  'dash',
  'coreutils',
  'grep',
  'sed',
  'mawk',
  'util-linux',
  'iproute2',
  'haproxy',
  'keepalived',
  'nginx-light',
  'libnginx-mod-stream',
  'nftables',
  'sudo',
  'procps',
  'diffutils',
  'netbase',
  'curl',
]

/**
 * A root file system with the packages of a suite, unpacked once. Delete `tests/suites` in the
 * cache to get newer ones.
 */
export const ensureSuiteRoot = async (suite: string): Promise<string> => {
  const cache = openCache(join(cacheRoot(), 'tests/suites'))
  const unpack = (dir: string) =>
    unpackDebian(suite, packages, join(dir, 'root'), { onlyRelease: true })
  return join(
    await cache.produce(`${suite}-${computeCacheKey(packages, process.arch)}`, unpack),
    'root',
  )
}

/** Shell code after which `curl` is that of this root file system. */
export const renderSuiteCurl = (root: string): string => {
  const libraries = `$(printf %s: '${root}'/lib/*-linux-gnu '${root}'/usr/lib/*-linux-gnu)`
  const loader = `$(find '${root}'/lib/ '${root}'/usr/lib -path '*-linux-gnu/ld-linux-*' | head -n 1)`
  return `loader=${loader}; curl() { "$loader" --library-path "${libraries}" '${root}/usr/bin/curl' "$@"; }`
}
