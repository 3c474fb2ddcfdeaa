import { execFileSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { packageFile } from '../../../src/package.js'
import { installPackages, security } from './image.js'
import type { Kernel } from './kernel.js'
import { inNetwork } from './network.js'

/**
 * A machine for a lab has this clone in /srv/quorate/clone and its bundle in /srv/quorate/cache. A
 * second of its clock takes `slowdown` real seconds, so its CPU appears this many times faster. The
 * others have only a network card, which is in the namespace that `network` enters.
 */
export type Machine =
  | { use: 'lab'; slowdown: number }
  | { use: 'host' | 'worker'; card: number; network?: readonly string[] }

/** Kernel parameters. SELinux only warns by default. */
const securityParameters = [
  `security=${security}`,
  ...(security === 'selinux' ? ['selinux=1', 'enforcing=1'] : []),
]

const getMacAddress = (card: number): string => `52:54:00:00:00:0${card}`
const getMemorySize = ({ use }: Machine): string => (use === 'lab' ? '6G' : '4G')

/**
 * Always uses the same single CPU, because each system call of a user mode kernel takes eight times
 * as long with more.
 */
const buildUserModeCommand = (kernel: string, dir: string, machine: Machine): string[] => {
  const card = machine.use === 'lab' ? 0 : machine.card
  return [
    ...[
      'taskset',
      '-c',
      String(card % availableParallelism()),
      kernel,
      `mem=${getMemorySize(machine)}`,
      'ncpus=1',
      'seccomp=on',
      'noreboot',
    ],
    ...[`uml_dir=${dir}/`, 'umid=uml', 'root=/dev/ubda', 'rw', `ubda=${dir}/root`],
    ...['con=null', 'con0=null,fd:2', 'ssl=null', 'ssl0=fd:0,fd:1', ...securityParameters],
    machine.use === 'lab'
      ? `ubdb=${dir}/quorate`
      : `vec0:transport=raw,ifname=card${card},depth=128,gro=0,mac=${getMacAddress(card)}`,
  ]
}

/** On both, the machine receives commands on ttyS0, and writes its console to standard error. */
const boards = {
  amd64: {
    package: 'qemu-system-x86',
    argv: ['qemu-system-x86_64', '-serial', 'stdio', '-serial', 'file:/dev/stderr'],
    model: 'Westmere',
    console: 'ttyS1',
  },
  arm64: {
    package: 'qemu-system-arm',
    argv: [
      ...['qemu-system-aarch64', '-machine', 'virt,gic-version=max', '-serial', 'file:/dev/stderr'],
      ...['-chardev', 'stdio,id=commands', '-device', 'pci-serial,chardev=commands'],
    ],
    model: 'neoverse-n1',
    console: 'ttyAMA0',
  },
}

const buildQemuCommand = (
  { kind, arch }: Kernel,
  debian: string,
  dir: string,
  machine: Machine,
): string[] => {
  if (arch !== 'amd64' && arch !== 'arm64') {
    throw new Error(`virtual machines are amd64 or arm64, not ${arch}`)
  }

  const board = boards[arch]
  installPackages(board.package, 'ipxe-qemu')
  return [
    ...board.argv,
    ...(kind === 'kvm' ? ['-enable-kvm', '-cpu', 'host'] : ['-cpu', board.model]),
    ...['-smp', '2', '-m', getMemorySize(machine), '-display', 'none', '-no-reboot'],
    ...['-kernel', `${debian}.vmlinuz`, '-initrd', `${debian}.initrd.img`, '-append'],
    [`root=LABEL=root rw console=${board.console} mitigations=off`, ...securityParameters].join(
      ' ',
    ),
    ...['root', ...(machine.use === 'lab' ? ['quorate'] : [])].flatMap((disk) => [
      '-drive',
      `file=${dir}/${disk},format=raw,if=virtio`,
    ]),
    '-nic',
    machine.use === 'lab'
      ? 'none'
      : `tap,ifname=card${machine.card},script=no,downscript=no,model=virtio,mac=${getMacAddress(machine.card)}`,
  ]
}

const buildSlowClockPrefix = (slowdown: number, dir: string): string[] => {
  if (slowdown === 1) return []

  installPackages('gcc', 'libc6-dev')
  const library = `${dir}/slow-clock.so`
  execFileSync('gcc', [
    '-shared',
    '-fPIC',
    '-O2',
    `-DSLOWDOWN=${slowdown}`,
    '-o',
    library,
    packageFile('test/support/vm/slow-clock.c'),
  ])

  return ['env', `LD_PRELOAD=${library}`]
}

/**
 * The command that runs a machine whose disks are in `dir`. `debian` is the result of `debianDisk`.
 */
export const machineCommand = (
  kernel: Kernel,
  debian: string,
  dir: string,
  machine: Machine,
): string[] => [
  ...(machine.use === 'lab'
    ? buildSlowClockPrefix(machine.slowdown, dir)
    : (machine.network ?? inNetwork)),
  ...(kernel.kind === 'user-mode'
    ? buildUserModeCommand(kernel.path, dir, machine)
    : buildQemuCommand(kernel, debian, dir, machine)),
]
