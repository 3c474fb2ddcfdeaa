import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { packageFile } from '../../../src/package.js'

/**
 * A /dev without disks, as in a lab machine, on a computer whose first eight loop devices are in
 * use.
 */
const script = `work=$(mktemp -d)
trap 'for one in $(losetup -a | grep "$work" | cut -d: -f1); do losetup -d "$one"; done; rm -rf "$work"' EXIT
. "$1"
mkdir "$work/dev" && mount -t tmpfs none "$work/dev" && mknod "$work/dev/null" c 1 3 && mount --move "$work/dev" /dev || exit 1
for n in 1 2 3 4 5 6 7 8 9 10; do
  make_loop_devices
  truncate -s 1M "$work/$n" && losetup -f "$work/$n" || exit 1
done
losetup -a | grep -c "$work"`

it.skipIf(process.getuid?.() !== 0)(
  'a lab machine gets a loop device even if the computer uses many',
  () => {
    const argv = [
      '--mount',
      '--propagation',
      'private',
      'sh',
      '-c',
      script,
      'sh',
      packageFile('guest/faults/loop-devices.sh'),
    ]

    expect(execFileSync('unshare', argv, { encoding: 'utf8' })).toBe('10\n')
  },
)
