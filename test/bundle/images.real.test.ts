import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { afterAll, expect, it, vi } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { prepareBundle } from '../../src/bundle/ensure.js'
import { readPins, selectPins } from '../../src/bundle/pins.js'
import { findBundle, writeReadyBundle } from '../../src/bundle/ready.js'
import { defaults } from '../../src/config/defaults.js'
import { corednsObjects } from '../../src/render/coredns.js'
import { renderKubeadmConfig } from '../../src/render/kubeadm.js'
import { fast, named, stacked } from '../render/support/clusters.js'
import { findRealBinaries } from '../support/real/binaries.js'

const { bin = '' } = await findRealBinaries()
const kubeadm = join(bin, 'kubeadm')
if (!existsSync(kubeadm)) console.warn('SKIPPED: no kubeadm in the bundle')

const dir = mkdtempSync('/var/tmp/quorate-images-')
afterAll(() => rmSync(dir, { recursive: true, force: true }))

it.skipIf(!existsSync(kubeadm))(
  'the bundle contains the images that kubeadm requires with our configuration, and our probe',
  async () => {
    const cluster = { ...stacked(), kubernetesVersion: defaults.kubernetesVersion }
    const pins = selectPins(await readPins(cluster.kubernetesVersion), {})
    writeFileSync(
      join(dir, 'kubeadm.yaml'),
      renderKubeadmConfig(cluster, named(cluster, 'cp-1'), fast, { lab: true }),
    )

    const requiredImages = execFileSync(
      kubeadm,
      ['config', 'images', 'list', '--config', join(dir, 'kubeadm.yaml')],
      { encoding: 'utf8' },
    )

    const probe = pins.images.find((image) => image.program === 'agnhost')?.reference
    expect(pins.images.map((image) => image.reference).sort()).toEqual(
      [...requiredImages.trim().split('\n'), probe].sort(),
    )
  },
)

const bundle = await findBundle({ kubernetesVersion: defaults.kubernetesVersion })

it.skipIf(!bundle).each([
  ['etcd', 'usr/local/bin/etcd'],
  ['coredns', 'coredns'],
  ['kube-scheduler', 'usr/local/bin/kube-scheduler'],
])('the binary in the image of %s reports the version in its tag', (name, path) => {
  const { archive } = bundle.images.find(({ reference }) => reference.includes(`/${name}:`))
  const [{ Layers, RepoTags }] = JSON.parse(
    execFileSync('tar', ['-xOf', archive, 'manifest.json'], { encoding: 'utf8' }),
  )

  execFileSync('sh', [
    '-c',
    'tar -xOf "$1" "$2" | tar -xC "$3" "$4"',
    'sh',
    archive,
    Layers[0],
    dir,
    path,
  ])

  const [reportedVersion] = /\d+\.\d+\.\d+/.exec(
    execFileSync(join(dir, path), ['--version'], { encoding: 'utf8' }),
  )
  expect(RepoTags[0].replace(/^.*:v?/, '').replace(/-0$/, '')).toBe(reportedVersion)
})

const bundleBinaries = bundle?.binaries
const { coredns } = bundleBinaries ?? {}
if (!coredns) console.warn('SKIPPED: no coredns in the bundle')

it.skipIf(!coredns)('the CoreDNS of the bundle has every plugin in the Corefile', () => {
  const availablePlugins = execFileSync(coredns ?? '', ['-plugins'], { encoding: 'utf8' }).split(
    '\n',
  )
  const text = JSON.stringify(corednsObjects(stacked()))
  const [, corefile = ''] = /"Corefile":"((?:[^"\\]|\\.)*)"/.exec(text) ?? []
  const usedPlugins = [...corefile.replaceAll('\\n', '\n').matchAll(/^ {4}(\w+)/gm)].map(
    ([, name]) => name,
  )

  expect(usedPlugins.length).toBeGreaterThan(8)
  expect(availablePlugins.map((line) => line.trim().replace(/^dns\./, ''))).toEqual(
    expect.arrayContaining(usedPlugins),
  )
})

it.skipIf(!bundleBinaries)(
  'the servers do not contain the tracing that keeps unused code in them',
  () => {
    for (const name of [
      'kube-apiserver',
      'kube-controller-manager',
      'kube-scheduler',
      'kube-proxy',
      'kubelet',
    ]) {
      expect(
        readFileSync(bundleBinaries?.[name] ?? '').includes('golang.org/x/net/trace.'),
        name,
      ).toBe(false)
    }
  },
)

it.skipIf(!bundle)(
  'the bundle of the last release gets the new tags, and keeps its binaries and other images',
  async () => {
    const cache = openCache(join(dir, 'cache'))
    mkdirSync(join(cache.root, 'objects'), { recursive: true })

    // Its images have other labels, and that of etcd has another tag.
    const linkIntoCache = (path: string, label = basename(dirname(path))): string => {
      if (!cache.find(label)) symlinkSync(dirname(path), cache.getPath(label))
      return join(cache.getPath(label), basename(path))
    }

    const images = bundle.images.map((image, i) => ({
      ...image,
      reference: image.reference.replace(/etcd:.*/, 'etcd:3.7.0-0'),
      archive: linkIntoCache(image.archive, `image-${i}`),
    }))

    const binaries = Object.fromEntries(
      Object.entries(bundle.binaries).map(([name, path]) => [name, linkIntoCache(path)]),
    )
    const layer = linkIntoCache(bundle.layer)

    const previous = {
      ...bundle,
      rootfs: undefined,
      containerd: undefined,
      layer,
      emptyEtcdSnapshot: layer,
      binaries,
      images,
    }

    await writeReadyBundle(cache.root, 'abc', previous)
    vi.stubEnv('QUORATE_DEBIAN_MIRROR', 'http://127.0.0.1:1/debian')
    vi.stubEnv('QUORATE_RELEASES_URL', 'http://127.0.0.1:1')

    const options = {
      kubernetesVersion: defaults.kubernetesVersion,
      source: 'auto',
      forLab: false,
      neededBytes: 0,
    } as const

    const { bundle: next, builtCount } = await prepareBundle({
      ...options,
      cache,
      emit: () => {},
    }).finally(() => vi.unstubAllEnvs())

    expect([builtCount, next.digest, next.binaries]).toEqual([2, bundle.digest, binaries])

    const listImages = ({ images }) =>
      images.map(({ reference, digest }) => `${reference} ${digest}`)
    expect(listImages(next)).toEqual(listImages(bundle))
  },
)
