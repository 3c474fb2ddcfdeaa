import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { containerName, labPaths } from '../../../src/lab/paths.js'
import { getControlDir } from '../../../src/machine/control-dir.js'

const readOr = <T>(read: () => T, fallback: T): T => {
  try {
    return read()
  } catch {
    return fallback
  }
}

/** Ids of processes whose command line contains a text. */
export const findProcessesByCommandLine = (text: string): number[] =>
  readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid) && Number(pid) !== process.pid)
    .filter((pid) =>
      readOr(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(text), false),
    )
    .map(Number)

const findDirectories = (dir: string, name: string, depth: number): string[] =>
  readOr(() => readdirSync(dir, { withFileTypes: true }), [])
    .filter((entry) => entry.isDirectory())
    .flatMap((entry) =>
      entry.name.startsWith(name)
        ? [`${dir}/${entry.name}`]
        : depth > 0
          ? findDirectories(`${dir}/${entry.name}`, name, depth - 1)
          : [],
    )

/**
 * Everything that a lab left on this computer. Ignores the cleanup process of the tests, whose
 * command line contains the name of the lab.
 */
export const findLabLeftovers = (
  cluster: string,
  stateRoot: string,
  namespace?: string,
): string[] => {
  const paths = labPaths(stateRoot, cluster)
  const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n')
  return [
    ...findProcessesByCommandLine(`${paths.dir}/`).map((pid) => `process ${pid}`),
    ...readdirSync('/proc')
      .filter(
        (pid) =>
          /^\d+$/.test(pid) &&
          namespace !== undefined &&
          readOr(() => readlinkSync(`/proc/${pid}/ns/net`), '') === namespace,
      )
      .map((pid) => `process ${pid} in ${namespace}`),
    ...mounts
      .filter((line) => line.includes(paths.dir) || line.includes(paths.namespace))
      .map((line) => `mount ${line}`),
    // The name of the systemd slice has underscores.
    ...[paths.cgroup, paths.cgroup.replaceAll('-', '_')].flatMap((name) =>
      findDirectories('/sys/fs/cgroup', name, 2).map((dir) => `cgroup ${dir}`),
    ),
    ...['m-1', 'm-2', 'm-3']
      .flatMap((machine) =>
        ['propagate', 'unix-export'].map(
          (kind) => `/run/systemd/nspawn/${kind}/${containerName(cluster, machine)}`,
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
    .map((kind) => execFileSync('ip', ['-br', kind], { encoding: 'utf8' }))
    .join('\n')

/** The computer's own addresses besides loopback. */
export const hostAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((list) =>
    (list ?? [])
      .filter((entry) => entry.family === 'IPv4' && !entry.internal)
      .map((entry) => entry.address),
  )
