import { statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { runProcess } from '../../../src/machine/process.js'
import { createDiskImage, dir, useFaultDirectory } from './support/etcd-disk-fixture.js'

useFaultDirectory()

it('preallocates the whole disk image, with room for the etcd database', async () => {
  expect(await createDiskImage(0)).toBe('0')

  const { size, blocks } = statSync(join(dir, 'image'))
  expect(size).toBeGreaterThanOrEqual(11 * 1024 ** 2)
  expect(blocks * 512).toBeGreaterThanOrEqual(size)
})

it.runIf(process.getuid() === 0)(
  'moves the data back without losing the writes of a member whose container was just starting',
  async () => {
    // The container already has its mounts and starts its process a second later. The process
    // confirms each write in a file outside the data directory.
    const member = `sleep 1; exec ${dir}/etcd -c "while :; do echo x >> data/member/snap/db; echo x >> confirmed; sleep 0.05; done"`
    const script = `keep_free_percent=0; . ./etcd-disk.sh
image=${dir}/image data_dir=${dir}/data mounted=${dir}/mounted manifest=${dir}/none room_mib=8
systemctl() { :; }
mkdir -p data/member/snap; : > data/member/snap/db; : > confirmed; cp /bin/sh etcd
to_image || exit
unshare --mount sh -c 'touch started; ${member}' &
wait_for 100 test -e started
from_image || exit
sleep 2
echo "$(($(wc -l < confirmed) > $(wc -l < data/member/snap/db))) $(pids etcd)"`

    const unshareArgs = ['unshare', '--mount', '--net', '--pid', '--fork', '--mount-proc'] as const
    const { stdout } = await runProcess([...unshareArgs, 'env', '-C', dir, 'sh', '-c', script], {
      timeoutMs: 100_000,
    })

    expect(stdout.trim()).toBe('0')
  },
)
