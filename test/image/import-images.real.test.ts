import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { writeImage } from '../../src/bundle/oci-image.js'
import { guestScript } from '../../src/machine/guest-script.js'
import { findRealBinaries } from '../support/real/binaries.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const { root, bin } = await findRealBinaries()
const canRun = mayUnshare() && bin !== undefined

if (!canRun) {
  console.warn('SKIPPED: importing images needs root on Linux, and containerd in the bundle')
}

const reference = 'registry.k8s.io/kube-apiserver:v1.0.0'

/** A tiny image, as base64. */
const buildArchive = async (): Promise<string> => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-import-'))
  try {
    const path = join(dir, 'image.tar')
    await writeImage(path, {
      reference,
      files: [{ path: '/file', source: import.meta.filename, mode: 0o644 }],
    })

    return (await readFile(path)).toString('base64')
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

it.skipIf(!canRun)(
  'an image stays pinned until neither its cluster nor a hosted one uses it',
  async () => {
    const script = (owner: string, pinned: string, archives = ''): string =>
      guestScript('install/import-images.sh', {
        archives,
        tags: '',
        pinned,
        owner,
        programs: '/programs',
      })

    const config = `version = 3
disabled_plugins = ["io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri"]
`

    const files = {
      '/image': await buildArchive(),
      '/containerd.toml': config,
      '/usr/local/bin/systemctl': '#!/bin/sh\n',
      '/1': script('quorate', reference, '/run/image.tar'),
      '/2': script('quorate-t-guest', reference),
      '/3': script('quorate', ''),
      '/4': script('quorate-t-guest', ''),
    }

    const steps = `export PATH=/usr/local/bin:/programs:$PATH
mount -t tmpfs tmpfs /run; mkdir -p /var/lib/containerd; mount -t tmpfs tmpfs /var/lib/containerd
containerd --config /containerd.toml > /run/log 2>&1 &
until ctr version > /dev/null 2>&1; do kill -0 $! || { cat /run/log; exit 1; }; sleep 0.1; done
base64 -d /image > /run/image.tar
for step in 1 2 3 4; do sh /$step || exit; echo "$step $(ctr --namespace k8s.io images ls | tail -n 1)"; done`

    const { exit, output } = await runInSandbox(root, files, ['/bin/sh', '-c', steps], {
      programs: bin ?? '',
    })
    expect(exit, output).toBe(0)

    const labelsByStep = output
      .split('\n')
      .map((line) => (line.match(/(quorate[a-z-]*|pinned)=\w+/g) ?? []).sort())
    const [host, guest, pinned] = ['quorate=bundle', 'quorate-t-guest=bundle', 'pinned=pinned']

    expect(labelsByStep.slice(0, 4)).toEqual([
      [pinned, host],
      [pinned, guest, host],
      [pinned, guest],
      [],
    ])
  },
)
