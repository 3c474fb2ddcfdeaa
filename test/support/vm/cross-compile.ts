import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { vi } from 'vitest'
import type { Bundle } from '../../../src/bundle/bundle.js'
import { compileModules } from '../../../src/bundle/from-modules.js'
import { withParentDeathSignal } from '../../../src/bundle/parent-death-signal.js'
import { compilePause } from '../../../src/bundle/pause.js'
import { pinsDir, readSelectedPins } from '../../../src/bundle/pins.js'
import { runProcess } from '../../../src/machine/process.js'
import { otherArch } from '../../image/support/images.js'
import { installPackages, testCache } from '../images.js'

const triplet = otherArch === 'arm64' ? 'aarch64-linux-gnu' : 'x86_64-linux-gnu'
const servers = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler']

/**
 * `root` has the libraries for runc, and `root.tar` is the base layer of the kube-proxy image.
 * With `--ignore-zeros`, tar reads the padding too, so that mmdebstrap gets no broken pipe.
 */
const unpackDebian = `mkdir "$1"
mmdebstrap --quiet --variant=extract --architectures="$2" --include=nftables,conntrack,netbase,libseccomp-dev bookworm - | tar -x --ignore-zeros -C "$1" --exclude='./dev/*'
tar -cf "$1.tar" -C "$1" --exclude=./usr/share --exclude=./usr/include --exclude=./var --exclude='*.a' .`

/**
 * The binaries of a worker with the other architecture, for a mirror. The first call on a computer
 * compiles them, which takes as long as a bundle. The control plane components stay those of
 * `localBundle`, because no worker starts them.
 */
export const crossCompileBinaries = async (localBundle: Bundle) => {
  const { kubernetesVersion } = localBundle
  await installPackages(
    'mmdebstrap',
    `gcc-${triplet.replace('_', '-')}`,
    `libc6-dev-${otherArch}-cross`,
  )

  const debian = await testCache.produce(`debian-${otherArch}`, async (out) => {
    await runProcess(
      withParentDeathSignal(['sh', '-ec', unpackDebian, 'sh', join(out, 'root'), otherArch], {
        inOwnNamespaces: true,
      }),
      {
        timeoutMs: 1_800_000,
      },
    )
  })

  const pause = await testCache.produce(`pause-${otherArch}`, (out) =>
    compilePause(out, undefined, `${triplet}-gcc`),
  )

  const modules = (await readSelectedPins({ kubernetesVersion })).modules.map((pin) => ({
    ...pin,
    processor: otherArch,
    programs: pin.programs.filter(({ as }) => !servers.includes(as)),
  }))

  vi.stubEnv('CC', `${triplet}-gcc`)
  vi.stubEnv('CGO_CFLAGS', `-O2 -idirafter ${debian}/root/usr/include`)
  vi.stubEnv('CGO_LDFLAGS', `-L${debian}/root/usr/lib/${triplet}`)

  const compiled = await compileModules(testCache, pinsDir, modules, () => undefined, {}).finally(
    () => vi.unstubAllEnvs(),
  )

  return {
    kubernetesVersion,
    processor: otherArch,
    binaries: { ...localBundle.binaries, ...compiled, pause: join(pause, 'pause') },
    bases: { kubernetes: readFileSync(join(debian, 'root.tar')) },
  }
}
