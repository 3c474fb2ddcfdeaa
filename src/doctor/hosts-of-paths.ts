import { basename, dirname, relative, sep } from 'node:path'

/**
 * Directories that hold a part of a host's configuration, so that they are not hosts themselves.
 */
const partOfHost =
  /^(etc|usr|var|lib|opt|run|srv|root|home|default|sysconfig|systemd|system|units?|services?|haproxy|nginx|keepalived|corosync|pacemaker|cib|etcd|kubernetes|kube(let|adm|-vip|-proxy)|\.kube|manifests|patches|pki|ssl|conf|configs?|cfg|bin|scripts|includes?|snippets|streams?|files|templates|.*\.d|.*-(enabled|available))$/i

const isInside = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory.endsWith(sep) ? directory : directory + sep)

export const isInsideAny = (path: string, directories: readonly string[]): boolean =>
  directories.some((directory) => isInside(path, directory))

/**
 * The host of each file, or '' if its directories do not tell. `roots` are the given directories
 * and the directories of the given files; all paths are absolute. Below what the roots have in
 * common, the host is the last directory before one such as `etc` or `haproxy`.
 */
export const hostsOfPaths = (files: readonly string[], roots: readonly string[]): string[] => {
  let common = roots[0] ?? sep
  while (!roots.every((root) => isInside(root, common))) common = dirname(common)
  if (basename(common) === 'etc' || isInside(common, '/etc')) return files.map(() => '')

  const directories = files.map((file) => {
    const names = relative(common, dirname(file)).split(sep)
    const part = names.findIndex((name) => partOfHost.test(name))
    return names.slice(0, part < 0 ? undefined : part).join(sep)
  })

  const counts = new Map<string, number>()
  for (const directory of new Set(directories)) {
    counts.set(basename(directory), (counts.get(basename(directory)) ?? 0) + 1)
  }
  return directories.map((directory) =>
    counts.get(basename(directory)) === 1 ? basename(directory) : directory,
  )
}
