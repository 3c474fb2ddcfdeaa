import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { containerName, labPaths } from '../../src/lab/paths.js'
import { getControlDir } from '../../src/machine/control-dir.js'

const quiet = <T>(read: () => T, otherwise: T): T => {
  try {
    return read()
  } catch {
    return otherwise
  }
}

/** Ids of processes whose command line contains a text. */
export const processesNaming = (text: string): number[] =>
  readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid) && Number(pid) !== process.pid)
    .filter((pid) =>
      quiet(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(text), false),
    )
    .map(Number)

const below = (dir: string, name: string, depth: number): string[] =>
  quiet(() => readdirSync(dir, { withFileTypes: true }), [])
    .filter((e) => e.isDirectory())
    .flatMap((e) =>
      e.name.startsWith(name)
        ? [`${dir}/${e.name}`]
        : depth > 0
          ? below(`${dir}/${e.name}`, name, depth - 1)
          : [],
    )

/**
 * Everything that a lab left on this computer. Ignores the cleanup process of the tests, whose
 * command line contains the name of the lab.
 */
export const tracesOf = (cluster: string, stateRoot: string, namespace?: string): string[] => {
  const paths = labPaths(stateRoot, cluster)
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n')
  return [
    ...processesNaming(`${paths.dir}/`).map((pid) => `process ${pid}`),
    ...readdirSync('/proc')
      .filter(
        (pid) =>
          /^\d+$/.test(pid) &&
          namespace !== undefined &&
          quiet(() => readlinkSync(`/proc/${pid}/ns/net`), '') === namespace,
      )
      .map((pid) => `process ${pid} in ${namespace}`),
    ...mounts
      .filter((line) => line.includes(paths.dir) || line.includes(paths.namespace))
      .map((line) => `mount ${line}`),
    // The name of the systemd slice has underscores.
    ...[paths.cgroup, paths.cgroup.replaceAll('-', '_')].flatMap((name) =>
      below('/sys/fs/cgroup', name, 2).map((dir) => `cgroup ${dir}`),
    ),
    ...['m-1', 'm-2', 'm-3']
      .flatMap((m) =>
        ['propagate', 'unix-export'].map(
          (kind) => `/run/systemd/nspawn/${kind}/${containerName(cluster, m)}`,
        ),
      )
      .filter((path) => existsSync(path)),
    ...[
      `/run/netns/${paths.namespace}`,
      paths.dir,
      paths.relaySocket,
      getControlDir(`lab/${cluster}`),
    ].filter((path) => existsSync(path)),
  ]
}

/** The computer's own links, addresses and routes. A lab must not change them. */
export const hostNetwork = (): string =>
  ['link', 'address', 'route']
    .map((what) => execFileSync('ip', ['-br', what], { encoding: 'utf8' }))
    .join('\n')

/** The computer's own addresses besides loopback. */
export const hostAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((list) =>
    (list ?? []).filter((a) => a.family === 'IPv4' && !a.internal).map((a) => a.address),
  )
