// Starts, stops and removes one lab machine: a systemd-nspawn container whose root is an overlay on
// the bundle's root file system. Its "disks" are directories on this computer.

import { spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { mkdir, readFile, realpath, rm, stat } from 'node:fs/promises'
import { signalPid } from '../base/signal-pid.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { guestScript } from '../machine/guest-script.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { detectCgroups } from './detect-cgroups.js'
import type { LabImage } from './image.js'
import { renderExitIfRemoved, runLocked } from './locks.js'
import { buildNsenterPrefix } from './network.js'
import { readRunningProcess, recordProcess, renderRecordOwnPid } from './owned-process.js'
import { containerName, type LabPaths } from './paths.js'

/**
 * Directories of a machine that must be on a real disk: an overlay cannot be mounted on an overlay,
 * and etcd needs a real fsync.
 */
const dataDirs = ['containerd', 'kubelet', 'etcd'] as const

export const isRunning = async (paths: LabPaths, machine: string): Promise<boolean> =>
  (await readRunningProcess(paths.machine(machine).pid)) !== undefined

/**
 * Creates the disks of a machine and mounts its root. Existing disks are reused, for example after
 * a power loss. containerd's images are hard links to those of the bundle, and only its two
 * databases are copied: 4 ms instead of 6 s of unpacking. If the bundle is on another file system,
 * everything is copied.
 */
export const mountRoot = async (
  paths: LabPaths,
  machine: string,
  image: LabImage,
): Promise<void> => {
  const { upper, work, root, data } = paths.machine(machine)
  const script = guestScript('lab/mount-root.sh', {
    lower: `${image.layer}:${image.rootfs}`,
    upper,
    work,
    root,
    data,
    volumes: dataDirs.join(' '),
    containerd_template: image.containerd,
  })

  await runLocked(paths, `machine-${machine}`, script)
}

const buildNspawnCommand = (paths: LabPaths, cluster: string, machine: string): string[] => {
  const machinePaths = paths.machine(machine)
  return [
    'systemd-nspawn',
    '--quiet',
    '--register=no',
    '--keep-unit',
    `--machine=${containerName(cluster, machine)}`,
    `--hostname=${machine}`,
    `--directory=${machinePaths.root}`,
    '--boot',
    `--network-bridge=${paths.bridge}`,
    '--capability=all',
    // runc needs the first three. A network plugin with BPF reads its events through the last.
    '--system-call-filter=add_key keyctl bpf perf_event_open',
    '--console=pipe',
    '--link-journal=no',
    '--resolv-conf=off',
    '--timezone=off',
    '--bind=/dev/fuse',
    '--bind=/dev/kmsg',
    ...dataDirs.map((name) => `--bind=${machinePaths.data}/${name}:/var/lib/${name}`),
  ]
}

/**
 * Maximum delay of a machine's timers, so that several of them share one interrupt. Busy Go
 * programs sleep in steps of 20 µs, and Linux's default of 50 µs would cost a lab one tenth of its
 * CPU time. Far below the precision of a drill.
 */
const timerSlackNs = 1_000_000

/**
 * Starts the container of a machine whose root is mounted. It is detached from this process and
 * continues to run when quorate exits.
 */
export const startContainer = async (
  paths: LabPaths,
  cluster: string,
  machine: string,
  weight: number,
): Promise<void> => {
  const machinePaths = paths.machine(machine)
  await mkdir(machinePaths.dir, { recursive: true })

  const launch = detectCgroups(paths.cgroup).launch(machine, weight, [
    ...buildNsenterPrefix(paths),
    ...buildNspawnCommand(paths, cluster, machine),
  ])
  const logFd = openSync(machinePaths.console, 'a', 0o600)

  // These settings apply to the shell. The command that replaces it, and all processes of the
  // machine, inherit them.
  const processSettings = [
    `echo ${timerSlackNs} >/proc/$$/timerslack_ns`,
    // A drill has a higher priority than ordinary processes. Machines that it starts must not
    // inherit it.
    'renice -n 0 -p $$ >/dev/null 2>&1',
  ]
  const script = [
    renderRecordOwnPid(machinePaths.pid),
    renderExitIfRemoved(paths),
    ...processSettings,
    launch,
  ].join('\n')

  const child = spawn('sh', ['-c', script], {
    detached: true,
    stdio: ['ignore', logFd, logFd],
    env: {
      PATH: process.env.PATH ?? '/usr/sbin:/usr/bin:/sbin:/bin',
      SYSTEMD_NSPAWN_API_VFS_WRITABLE: '1',
    },
  })

  closeSync(logFd)
  const spawnError = new Promise<never>((_, reject) => child.once('error', reject))
  spawnError.catch(fallBackTo(undefined))
  child.unref()

  if (child.pid === undefined) await spawnError
  else await recordProcess(machinePaths.pid, child.pid)
}

export const readConsoleTail = async (paths: LabPaths, machine: string): Promise<string> =>
  (await readFile(paths.machine(machine).console, 'utf8').catch(fallBackTo(''))).slice(-300).trim()

/**
 * The machine's network interface on the bridge. nspawn truncates names to the 15 characters that
 * an interface name may have.
 */
const getVethName = (cluster: string, machine: string): string =>
  `vb-${containerName(cluster, machine)}`.slice(0, 15)

/**
 * Simulates a power loss: removes the network interface first, so that no FIN or RST of the dying
 * processes is sent, then kills all processes at once. The disks stay.
 */
export const cutPower = async (
  paths: LabPaths,
  cluster: string,
  machine: string,
): Promise<void> => {
  await runIpLink(paths, ['set', getVethName(cluster, machine), 'down'])
  await killProcesses(paths, machine)
}

/**
 * Deletes a dead machine's network interface now. The kernel would do so only after a delay, during
 * which the machine could not start with the same interface name.
 */
export const removeVeth = (paths: LabPaths, cluster: string, machine: string): Promise<void> =>
  runIpLink(paths, ['delete', getVethName(cluster, machine)])

const runIpLink = async (paths: LabPaths, args: readonly string[]): Promise<void> => {
  await runProcess(['ip', '-n', paths.namespace, 'link', ...args], {
    allowFailure: true,
    timeoutMs: 5000,
  })
}

const killDeadlineMs = 10_000

/**
 * Kills every process of a machine: those in its groups, and the launcher if it has not entered
 * them yet. Frozen processes die only after they are thawed. Throws machine-not-stopping if a
 * process cannot be killed, for example because its disk hangs.
 */
const killProcesses = async (paths: LabPaths, machine: string): Promise<void> => {
  const cgroups = detectCgroups(paths.cgroup)
  await cgroups.setFrozen(machine, false).catch(fallBackTo(undefined))

  let pids = new Set<number>()

  const killRemaining = async (): Promise<true | undefined> => {
    const launcher = await readRunningProcess(paths.machine(machine).pid)
    pids = new Set([...cgroups.listProcesses(machine), ...(launcher ? [launcher.pid] : [])])
    for (const pid of pids) signalPid(pid, 'SIGKILL')
    return pids.size === 0 || undefined
  }

  const waitsFor = `the processes of ${machine} to exit`
  await until({ waitsFor, everyMs: 20, withinMs: killDeadlineMs }, killRemaining, () => {
    throw problemError(
      'machine-not-stopping',
      { pids: [...pids].slice(0, 5).join(' '), seconds: killDeadlineMs / 1000 },
      { machine },
    )
  })

  await rm(paths.machine(machine).pid, { force: true })
}

/** Unmounts everything at and below a directory, the latest mount first. */
const unmountAll = async (path: string): Promise<void> => {
  // The kernel lists mounts without symbolic links, but the state directory can be one.
  const dir = await realpath(path).catch((error: unknown) => {
    discardError(error)
    return path
  })

  const mounts = readFileSync('/proc/self/mounts', 'utf8')
    .split('\n')
    .map((line) => (line.split(' ')[1] ?? '').replaceAll('\\040', ' '))
    .filter((mountPoint) => mountPoint === dir || mountPoint.startsWith(`${dir}/`))
    .reverse()
  if (mounts.length > 0) await runProcess(['umount', '-l', ...mounts], { timeoutMs: 10_000 })
}

/**
 * Files that systemd-nspawn keeps in /run for a container and leaves there when it is killed. Newer
 * versions mount a file system on unix-export.
 */
const listNspawnRuntimeFiles = async (
  paths: LabPaths,
  cluster: string,
  machine: string,
): Promise<string[]> => {
  const container = containerName(cluster, machine)
  const root = await stat(paths.machine(machine).root).catch(fallBackTo(undefined))
  return [
    `/run/systemd/nspawn/propagate/${container}`,
    `/run/systemd/nspawn/unix-export/${container}`,
    ...(root ? [`/run/systemd/nspawn/locks/inode-${root.dev}:${root.ino}`] : []),
  ]
}

const removePath = async (path: string): Promise<void> => {
  await unmountAll(path)
  await rm(path, { recursive: true, force: true })
}

/**
 * Stops a machine and removes what the kernel and systemd-nspawn keep for it, which would prevent
 * the next start. Its disks stay.
 */
export const stopLabMachine = async (
  paths: LabPaths,
  cluster: string,
  machine: string,
): Promise<void> => {
  await killProcesses(paths, machine)
  for (const path of await listNspawnRuntimeFiles(paths, cluster, machine)) await removePath(path)

  // Also removes groups of containers. Otherwise kubelet would wait 3 s for each of them, in
  // sequence, before it starts anything.
  await detectCgroups(paths.cgroup).remove(machine)
}

/**
 * Stops a machine and removes its disks. If this is killed, the next call completes it; until then,
 * the machine counts as not created.
 */
export const removeMachine = async (
  paths: LabPaths,
  cluster: string,
  machine: string,
): Promise<void> => {
  await stopLabMachine(paths, cluster, machine)
  await rm(paths.machine(machine).written, { force: true })
  await removePath(paths.machine(machine).dir)
}
