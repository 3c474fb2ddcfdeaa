import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { getLocalArch } from '../../../src/base/architecture.js'
import { cacheRoot } from '../../../src/bundle/cache.js'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { readyFileName, readyKey } from '../../../src/bundle/ready.js'
import { defaults } from '../../../src/config/defaults.js'
import { packageFile } from '../../../src/package.js'
import type { Kernel } from './kernel.js'

const run = (script: string, args: readonly string[]): void => {
  execFileSync('sh', ['-ec', script, 'sh', ...args], {
    stdio: ['ignore', 'inherit', 'inherit'],
    timeout: 3_600_000,
  })
}

/** Installs Debian packages on this computer. */
export const installPackages = (...packages: string[]): void =>
  run('"$@"', [packageFile('scripts/install-packages'), ...packages])

/**
 * The Debian release of the machines, and the security module of their kernel: apparmor, as in
 * Debian, or selinux.
 */
const release = process.env.QUORATE_VM_DEBIAN ?? 'trixie'
export const security = process.env.QUORATE_VM_SECURITY ?? 'apparmor'
const selinux = security === 'selinux' ? ['selinux-basics', 'selinux-policy-default'] : []

/** Debian installs AppArmor by default. */
const system = [
  'systemd-sysv',
  'dbus',
  'udev',
  'kmod',
  'iproute2',
  'procps',
  'nftables',
  'apparmor',
  ...selinux,
]

/**
 * The Node of Debian 12 is too old. There, the clone gets that of this computer, as if it had
 * downloaded it.
 */
const hasNode = release !== 'bookworm'
const docker = ['docker.io', 'busybox-static', ...(release === 'bookworm' ? [] : ['docker-cli'])]

/**
 * What a machine is for. It has no network to install packages from, so its disk contains those
 * that quorate would install.
 */
export type MachinePurpose = keyof typeof packagesByUse

const nodePackages = [
  'openssh-server',
  'ca-certificates',
  'haproxy',
  'iptables',
  'conntrack',
  'socat',
  'ethtool',
  'curl',
]

const packagesByUse = {
  lab: ['systemd-container', 'openssh-client', ...(hasNode ? ['nodejs'] : []), ...docker],
  worker: nodePackages,
  host: [
    ...nodePackages,
    'keepalived',
    // What the user already runs on the host.
    ...['ufw', 'firewalld', 'netplan.io', 'systemd-resolved', 'nginx-light', ...docker],
  ],
}

/** With `--ignore-zeros`, tar reads the padding too, so that mmdebstrap gets no broken pipe. */
const debianDiskScript = `
root=$1.root
rm -rf "$root"
mkdir -p "$root"
mmdebstrap --quiet --variant=important --architectures="$5" --include="$2" "$4" - | tar -x --ignore-zeros -C "$root" --exclude='./dev/*'
install -m 755 "$3" "$root/usr/local/sbin/vm-test-console"
cat >"$root/etc/systemd/system/vm-test-console.service" <<END
[Service]
Environment=HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ExecStart=/usr/local/sbin/vm-test-console
[Install]
WantedBy=multi-user.target
END
systemctl --root="$root" enable --quiet vm-test-console.service
rm -f "$root/etc/systemd/system/multi-user.target.wants/firewalld.service"
systemctl --root="$root" mask --quiet getty@.service serial-getty@.service
echo 'LABEL=root / ext4 rw 0 1' >"$root/etc/fstab"
: >"$root/etc/machine-id"
# A user mode kernel panics when a process with an io_uring, such as Node, forks and its child starts a program.
echo 'kernel.io_uring_disabled=2' >"$root/etc/sysctl.d/10-quorate-test.conf"
for file in vmlinuz initrd.img; do if [ -e "$root/$file" ]; then cp -L "$root/$file" "$1.$file"; fi; done
if [ -e "$root/etc/selinux/default" ]; then chroot "$root" setfiles -m -F /etc/selinux/default/contexts/files/file_contexts /; fi
truncate -s 8G "$1.new"
mkfs.ext4 -q -L root -d "$root" "$1.new"
rm -rf "$root"
`

/**
 * Lets this computer run the binaries of another architecture until the script ends, unless it
 * already does.
 */
const renderEmulationSetup = (arch: string): string => `
name=qemu-${arch === 'arm64' ? 'aarch64' : 'x86_64'} formats=/proc/sys/fs/binfmt_misc undo=
trap 'eval "$undo"' EXIT
if [ ! -e $formats/register ]; then mount -t binfmt_misc none $formats; undo="umount $formats"; fi
if [ ! -e $formats/$name ]; then cat /usr/lib/binfmt.d/$name.conf >$formats/register; undo="echo -1 >$formats/$name; $undo"; fi
`

/**
 * The disk with Debian, created once. Returns its path without the extension; its kernel, if it has
 * one, is next to it.
 */
export const debianDisk = (use: MachinePurpose, { kind, arch }: Kernel): string => {
  const console = packageFile('test/support/vm/console.sh')
  const kernel = kind === 'user-mode' ? [] : [`linux-image-cloud-${arch}`, 'initramfs-tools']
  const include = [...system, ...packagesByUse[use], ...kernel].join(',')

  const key = createHash('sha256')
    .update(debianDiskScript)
    .update(include)
    .update(readFileSync(console))
    .digest('hex')
    .slice(0, 12)

  const dir = packageFile('.quorate/vm')
  const disk = join(dir, `${release}-${key}`)
  if (existsSync(`${disk}.raw`)) return disk

  mkdirSync(dir, { recursive: true })
  const isForeign = arch !== getLocalArch()
  installPackages('mmdebstrap', ...(isForeign ? ['arch-test', 'qemu-user-static'] : []))

  run((isForeign ? renderEmulationSetup(arch) : '') + debianDiskScript, [
    disk,
    include,
    console,
    release,
    arch,
  ])

  renameSync(`${disk}.new`, `${disk}.raw`)
  return disk
}

/** Hard links if possible, because only mkfs reads the files. */
const quorateDiskScript = `
rm -rf "$1.files"
mkdir -p "$1.files/clone"
copy() { cp -al "$1" "$2" 2>/dev/null || cp -a "$1" "$2"; }
mkdir -p "$1.files/cache/objects"
cd "$2"
for path in $4; do copy "$path" "$1.files/cache/$path"; done
cd "$3"
for path in bundle dist examples guest node_modules package.json quorate schema test; do copy "$path" "$1.files/clone/$path"; done
if [ -n "$5" ]; then install -D "$5" "$1.files/clone/.quorate/node/bin/node"; fi
truncate -s 20G "$1"
mkfs.ext4 -q -L quorate -d "$1.files" "$1"
rm -rf "$1.files"
`

/** A cache with the bundle for this architecture, and the paths in it that a lab needs. */
const findBundleFiles = async (arch: string): Promise<[cache: string, paths: string]> => {
  if (arch !== getLocalArch()) {
    const cache = process.env.QUORATE_VM_CACHE
    if (!cache) {
      throw new Error(
        `the bundle is missing: set QUORATE_VM_CACHE to a copy of ~/.cache/quorate from an ${arch} computer`,
      )
    }

    return [cache, 'ready-* objects/*']
  }

  // The kernel of a virtual machine can enforce NetworkPolicies, so its lab does.
  const selection = {
    kubernetesVersion: defaults.kubernetesVersion,
    optional: ['network-policies'],
  }
  const bundle = await ensureBundle({ ...selection, source: 'modules', emit: () => {} })

  const paths = [
    readyFileName(await readyKey(selection), bundle.source),
    ...Object.keys(bundle.objects).map((label) => `objects/${label}`),
  ]

  return [cacheRoot(), paths.join(' ')]
}

/**
 * Creates a disk with this clone and its bundle. The lab uses the same disk, so that images are
 * hard links there, too.
 */
export const quorateDisk = async (path: string, arch: string): Promise<void> => {
  rmSync(path, { force: true })
  const [cache, paths] = await findBundleFiles(arch)
  run(quorateDiskScript, [path, cache, packageFile('.'), paths, hasNode ? '' : process.execPath])
}
