import { readdir, realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { runProcess } from '../machine/process.js'
import type { Linkage } from './linkage.js'

const libraryDirectory = async (root: string): Promise<string> =>
  join(
    root,
    'lib',
    (await readdir(join(root, 'lib'))).find((name) => name.endsWith('-linux-gnu')) ?? '',
  )

/**
 * The files of a Debian tree for a program that needs only glibc, in the form of `libraryClosure`.
 * Empty for a static program.
 */
export const glibcFor = async (
  root: string,
  { loader, libraries }: Linkage,
): Promise<{ path: string; source: string }[]> => {
  if (loader === undefined) return []

  const directory = await libraryDirectory(root)
  // The other libraries of glibc need libc.
  const names = libraries.length > 0 ? [...new Set([...libraries, 'libc.so.6'])] : []
  const paths = [loader, ...names.map((name) => join(directory.slice(root.length), name))]
  return Promise.all(
    paths.map(async (path) => ({ path, source: await realpath(join(directory, basename(path))) })),
  )
}

/**
 * Returns a file of a Debian tree and, if it is a program, all libraries that it needs, as pairs of
 * path inside the tree and path on this computer. It asks the loader of the tree, which needs no
 * root.
 */
export const libraryClosure = async (
  root: string,
  path: string,
): Promise<{ path: string; source: string }[]> => {
  const own = { path, source: await realpath(join(root, path)) }
  if (!/\/s?bin\/|\.so$/.test(path)) return [own]

  const directory = await libraryDirectory(root)
  const loader = join(
    directory,
    (await readdir(directory)).find((name) => name.startsWith('ld-linux')) ?? 'ld-linux',
  )
  const { stdout } = await runProcess(
    [loader, '--inhibit-cache', '--library-path', directory, '--list', own.source],
    { timeoutMs: 30_000 },
  )

  // The loader has its full path on the left, and libraries only their name.
  const libraries = [...stdout.matchAll(/^\s*(\S+) => (.+) \(0x/gm)].map(
    async ([, name = '', found = '']) => {
      if (!found.startsWith(directory)) {
        throw new Error(`${path} needs ${name}, which is not in ${root}`)
      }

      return {
        path: name.startsWith('/') ? name : found.slice(root.length),
        source: await realpath(found),
      }
    },
  )

  return [own, ...(await Promise.all(libraries))]
}

/**
 * iptables on top of nftables, in the form of `libraryClosure`. One program has all these names,
 * and loads an extension for each kind of rule.
 */
export const iptablesFiles = async (root: string): Promise<{ path: string; source: string }[]> => {
  const program = '/usr/sbin/xtables-nft-multi'
  const names = ['iptables', 'ip6tables'].flatMap((name) => [
    name,
    `${name}-save`,
    `${name}-restore`,
  ])

  const files = [
    ...(await libraryClosure(root, program)),
    ...names.map((name) => ({ path: `/usr/sbin/${name}`, source: join(root, program) })),
  ]
  const extensions = `/usr/lib/${basename(await libraryDirectory(root))}/xtables`

  for (const name of await readdir(join(root, extensions))) {
    if (/^lib(xt|ipt|ip6t)_/.test(name)) {
      files.push(...(await libraryClosure(root, `${extensions}/${name}`)))
    }
  }

  return files
}
