import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { faultFiles } from '../../src/faults/inject/fault-files.js'
import { storageFaults } from '../../src/faults/table/storage.js'
import { runProcess } from '../../src/machine/process.js'
import { etcdMachines } from '../../src/model/cluster.js'
import { example } from './support/examples.js'

const cluster = example('stacked')
let dir = ''
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-etcd-disk-'))
  const [machine] = etcdMachines(cluster)
  const spec = storageFaults.find((one) => one.id === 'etcd-disk-full')
  if (!machine || !spec) throw new Error('no member or no fault')
  const { files } = faultFiles(spec.title, spec.mechanism, { cluster, machine, victims: [machine], id: 'x' })
  for (const { path, content } of files) writeFileSync(join(dir, basename(path)), content)
  mkdirSync(join(dir, 'data'))
  writeFileSync(join(dir, 'data', 'db'), Buffer.alloc(3 * 1024 ** 2, 1))
})
afterEach(() => rmSync(dir, { recursive: true, force: true }))

const makeImage = async (keepFree: number): Promise<string> => {
  const own = `image=${dir}/image data_dir=${dir}/data room_mib=8`
  const script = `keep_free_percent=${keepFree}; . ./etcd-disk.sh; ${own}; make_image`
  const { exit, stderr } = await runProcess(['env', '-C', dir, 'sh', '-c', script], { allowFailure: true, timeoutMs: 20_000 })
  return `${exit} ${stderr}`.trim()
}

it('takes the whole space of the disk for a fault at once, with room for the store', async () => {
  expect(await makeImage(0)).toBe('0')
  const { size, blocks } = statSync(join(dir, 'image'))
  expect(size).toBeGreaterThanOrEqual(11 * 1024 ** 2)
  expect(blocks * 512).toBeGreaterThanOrEqual(size)
})

it('takes no space that kubelet needs', async () => {
  expect(await makeImage(100)).toMatch(/^1 the disk has no room for this fault: it needs 1\d MiB, \d+ MiB are free, and 100 % /)
  expect(existsSync(join(dir, 'image'))).toBe(false)
  expect(existsSync(join(dir, 'image.new'))).toBe(false)
})

it.runIf(process.getuid() === 0)(
  'moves the data back without losing the writes of a member whose container was just starting',
  async () => {
    // The container has its mounts already, and runs its program a second later. That confirms each write in a file outside.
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
    const alone = ['unshare', '--mount', '--net', '--pid', '--fork', '--mount-proc'] as const
    const { stdout } = await runProcess([...alone, 'env', '-C', dir, 'sh', '-c', script], { timeoutMs: 100_000 })
    expect(stdout.trim()).toBe('0')
  },
)
