// Finds the files and shared libraries that a container image must copy from an unpacked Debian
// tree.

import { readdir, realpath } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { runProcess } from '../machine/process.js'
import type { Linkage } from './linkage.js'

const findLibraryDirectory = async (root: string): Promise<string> => {
  const names = await readdir(join(root, 'lib'))
  const triplet = names.find((name) => name.endsWith('-linux-gnu')) ?? ''
  return join(root, 'lib', triplet)
}

/**
 * The files of a Debian tree for a binary that needs only glibc, in the form of `libraryClosure`.
 * Empty for a static binary.
 */
export const listGlibcFiles = async (
  root: string,
  { loader, libraries }: Linkage,
): Promise<{ path: string; source: string }[]> => {
  if (loader === undefined) return []

  const directory = await findLibraryDirectory(root)
  // The other libraries of glibc need libc.
  const names = libraries.length > 0 ? [...new Set([...libraries, 'libc.so.6'])] : []
  const paths = [loader, ...names.map((name) => join(directory.slice(root.length), name))]
  return Promise.all(
    paths.map(async (path) => ({ path, source: await realpath(join(directory, basename(path))) })),
  )
}

/**
 * Returns a file of a Debian tree and, if it is a binary, all libraries that it needs, as pairs of
 * path inside the tree and path on this computer. It runs the tree's dynamic loader, which needs no
 * root.
 */
export const libraryClosure = async (
  root: string,
  path: string,
): Promise<{ path: string; source: string }[]> => {
  const file = { path, source: await realpath(join(root, path)) }
  if (!/\/s?bin\/|\.so$/.test(path)) return [file]

  const directory = await findLibraryDirectory(root)
  const loader = join(
    directory,
    (await readdir(directory)).find((name) => name.startsWith('ld-linux')) ?? 'ld-linux',
  )
  const { stdout } = await runProcess(
    [loader, '--inhibit-cache', '--library-path', directory, '--list', file.source],
    { timeoutMs: 30_000 },
  )

  // The loader has its full path on the left, and libraries only their name.
  const libraries = [...stdout.matchAll(/^\s*(\S+) => (.+) \(0x/gm)].map(
    async ([, name = '', libraryPath = '']) => {
      if (!libraryPath.startsWith(directory)) {
        throw new Error(`${path} needs ${name}, which is not in ${root}`)
      }

      return {
        path: name.startsWith('/') ? name : libraryPath.slice(root.length),
        source: await realpath(libraryPath),
      }
    },
  )

  return [file, ...(await Promise.all(libraries))]
}

/**
 * iptables on top of nftables, in the form of `libraryClosure`. One binary has all these names,
 * and loads an extension for each kind of rule.
 */
export const listIptablesFiles = async (
  root: string,
): Promise<{ path: string; source: string }[]> => {
  const binary = '/usr/sbin/xtables-nft-multi'
  const names = ['iptables', 'ip6tables'].flatMap((name) => [
    name,
    `${name}-save`,
    `${name}-restore`,
  ])

  const files = [
    ...(await libraryClosure(root, binary)),
    ...names.map((name) => ({ path: `/usr/sbin/${name}`, source: join(root, binary) })),
  ]
  const extensions = `/usr/lib/${basename(await findLibraryDirectory(root))}/xtables`

  for (const name of await readdir(join(root, extensions))) {
    if (/^lib(xt|ipt|ip6t)_/.test(name)) {
      files.push(...(await libraryClosure(root, `${extensions}/${name}`)))
    }
  }

  return files
}
