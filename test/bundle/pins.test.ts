import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { stringify } from 'yaml'
import {
  getDesiredBundleSpec,
  optionalPartNames,
  toBundleSpec,
} from '../../src/bundle/bundle-spec.js'
import { listImageBinaries } from '../../src/bundle/images.js'
import { getBinaryVersions } from '../../src/bundle/layer.js'
import { pinsDir, readPins, readSelectedPins, selectPins } from '../../src/bundle/pins.js'
import { contentKey } from '../../src/bundle/ready.js'
import { parseReference } from '../../src/bundle/registry.js'
import { fillBinaryName, toMirrorUrl } from '../../src/bundle/release-url.js'
import { sameBinariesAs } from '../../src/bundle/same-binaries.js'
import { parseStoredBundle } from '../../src/bundle/stored-bundle.js'
import { getUnrecordedVersions, pinnedModules } from '../../src/config/component-versions.js'
import { knownVersions, kubernetesVersions } from '../../src/config/versions.js'
import { builtInAddons } from '../../src/features/addons/render/built-in.js'
import { pauseImage } from '../../src/render/containerd.js'
import { corednsObjects } from '../../src/render/coredns.js'
import { renderEtcdPatch } from '../../src/render/kubeadm.js'
import { stacked } from '../render/support/clusters.js'

const firstVersions = getUnrecordedVersions('3.6')

describe.each(Object.keys(kubernetesVersions))('the pins of Kubernetes %s', async (version) => {
  const pins = selectPins(await readPins(version), {
    optional: optionalPartNames.filter((name) => !name.startsWith('etcd-')),
  })
  const builtBinaries = pins.modules.flatMap((module) => module.programs.map((binary) => binary.as))

  it('contain each binary once, and the same ones for both sources', () => {
    expect(new Set(builtBinaries).size).toBe(builtBinaries.length)
    expect(pins.releases.flatMap((release) => release.programs).sort()).toEqual(
      [...builtBinaries, 'pause'].sort(),
    )
  })

  it('include everything that is installed or part of an image', () => {
    for (const metallb of [false, true]) {
      const { modules, releases, images, install } = selectPins(pins, {
        optional: metallb ? ['metallb'] : [],
      })
      const requiredBinaries = [
        ...Object.values(install).flat(),
        ...images.flatMap((image) => [image.program, ...(image.also ?? [])]),
      ].filter((binary) => binary !== 'pause')
      const fromModules = modules.flatMap((module) => module.programs.map((binary) => binary.as))
      const fromReleases = releases.flatMap((release) => release.programs)

      for (const binary of requiredBinaries) {
        expect(fromModules).toContain(binary)
        expect(fromReleases).toContain(binary)
      }
    }
  })

  it('identify the binaries on a machine by version and parts, wherever they come from', async () => {
    const computeKey = (metallb: boolean) =>
      contentKey(selectPins(pins, { optional: metallb ? ['metallb'] : [] }), pinsDir)

    expect(await contentKey({ ...selectPins(pins, {}), releases: [] }, pinsDir)).toBe(
      await computeKey(false),
    )

    const otherKeys = knownVersions
      .filter((candidate) => candidate !== version)
      .map(async (otherVersion) => contentKey(await readPins(otherVersion), pinsDir))
    const keys = await Promise.all([computeKey(false), computeKey(true), ...otherKeys])

    expect(new Set(keys).size).toBe(keys.length)
  })

  it('have the images of a built-in add-on only if it is enabled', () => {
    const cluster = {
      ...stacked(),
      addons: { metricsServer: true, localStorage: true, networkPolicies: true },
    }
    const listImages = (optional) =>
      selectPins(pins, { optional }).images.map(({ reference }) => reference)

    expect(getDesiredBundleSpec(cluster).optional).toEqual(Object.keys(builtInAddons))
    expect(getDesiredBundleSpec({ ...cluster, addons: { metricsServer: false } }).optional).toEqual(
      [],
    )

    for (const [name, addon] of Object.entries(builtInAddons)) {
      const usedImages = [
        ...JSON.stringify(addon.objects(cluster)).matchAll(/image\\?":\\?"([^"\\]+)/g),
      ].map(([, image]) => image)
      expect([...new Set(usedImages)]).toEqual(
        listImages([name]).filter((image) => !listImages([]).includes(image)),
      )
    }
  })

  it('omit parts that are not requested', () => {
    const { modules, images } = selectPins(pins, {})
    expect(JSON.stringify([modules, images])).not.toContain('metallb')
    expect(selectPins(pins, { optional: ['metallb'] }).images.length).toBe(images.length + 2)
  })

  it('have a go.mod with the pinned tools and versions, and a go.sum, for each module', async () => {
    for (const { module, programs } of pins.modules) {
      const text = await readFile(join(pinsDir, module, 'go.mod'), 'utf8')
      expect(existsSync(join(pinsDir, module, 'go.sum'))).toBe(true)

      const required = [...text.matchAll(/^\s*(?:require )?(\S+) v(\S+)/gm)].map(
        ([, path = '', version = '']) => ({ path, version }),
      )

      for (const { tool, as, version, of: owner } of programs) {
        const toolPath = owner ?? tool
        expect(text).toMatch(new RegExp(`^\\s*(tool )?${toolPath.replaceAll('.', '\\.')}$`, 'm'))

        const requirement = required
          .filter(
            (candidate) => toolPath === candidate.path || toolPath.startsWith(`${candidate.path}/`),
          )
          .sort((a, b) => b.path.length - a.path.length)[0]

        // agnhost has its own version numbers.
        if (as !== 'agnhost') {
          expect([as, requirement?.version.replace('+incompatible', '')]).toEqual([as, version])
        }
      }
    }
  })

  it('give each image the version of its binaries as the tag', () => {
    const versions = getBinaryVersions(pins)
    // The pause binary has no version.
    for (const image of pins.images.filter(({ program }) => program !== 'pause')) {
      for (const binary of listImageBinaries(image)) {
        expect(image.reference.replace(/^.*:v?/, 'v').replace(/-0$/, ''), binary).toBe(
          versions[binary],
        )
      }
    }
  })

  it('contain the images that are rendered', () => {
    const cluster = { ...stacked(), kubernetesVersion: version }
    const references = pins.images.map(({ reference }) => reference)
    const rendered = [
      ...`${renderEtcdPatch(cluster, {})}${stringify(corednsObjects(cluster))}`.matchAll(
        / image: (.*)/g,
      ),
    ].map(([, image]) => image)

    expect(rendered).toHaveLength(2)
    expect(references).toEqual(expect.arrayContaining([...rendered, pauseImage]))
  })

  it('have the binaries of the earlier bundle, in which only tags differ', async () => {
    const [etcd, coredns] =
      { 'v1.36.3': ['3.6.8-0', 'v1.14.2'], 'v1.37.3': ['3.7.0-0', 'v1.14.6'] }[version] ?? []
    const tags = { etcd, coredns }

    for (const metallb of [false, true]) {
      const currentPins = selectPins(await readPins(version, pinsDir, undefined, firstVersions), {
        optional: metallb ? ['metallb'] : [],
      })
      const images = currentPins.images.map((image) => ({
        ...image,
        reference: image.reference.replace(/[^:]+$/, (tag) => tags[image.program] ?? tag),
      }))
      const expected = etcd && (await contentKey({ ...currentPins, images }, pinsDir))

      expect(
        sameBinariesAs[await contentKey(currentPins, pinsDir)],
        'if the binaries have changed, delete the entry and this test',
      ).toBe(expected)
    }
  })

  it('contain the version in the URL of a release', () => {
    const versions = Object.fromEntries(
      pins.modules.flatMap((module) =>
        module.programs.map((binary) => [binary.as, binary.version]),
      ),
    )

    for (const { programs, url, image } of pins.releases) {
      for (const binary of programs) {
        expect(url ?? image).toContain(
          versions[binary] ??
            pins.images.find((candidate) => candidate.program === binary).reference,
        )
      }
    }
  })

  it('contain the digest of every release or the URL of its checksum, for both architectures', async () => {
    for (const arch of ['amd64', 'arm64']) {
      for (const { url, digest, checksums } of (await readPins(version, pinsDir, arch)).releases) {
        if (checksums) expect(dirname(checksums)).toBe(dirname(url))
        else expect(digest).toMatch(/^sha(256:[0-9a-f]{64}|512:[0-9a-f]{128})$/)
        expect(url ?? arch).toContain(arch)
      }
    }
  })

  it('use the same version of Kubernetes for all its images', () => {
    const kubernetesImages = pins.images.filter((image) =>
      /^registry.k8s.io\/kube-/.test(image.reference),
    )
    expect(kubernetesImages).toHaveLength(4)
    for (const { reference } of kubernetesImages) {
      expect(reference.endsWith(`:${version}`)).toBe(true)
    }
  })
})

describe('release URLs', () => {
  it('are filled in, with and without a mirror', () => {
    expect(fillBinaryName('bin/{program}', 'etcd')).toBe('bin/etcd')

    vi.stubEnv('QUORATE_RELEASES_URL', undefined)
    onTestFinished(() => void vi.unstubAllEnvs())
    expect(toMirrorUrl('https://x.example/a', undefined)).toBe('https://x.example/a')
    expect(toMirrorUrl('https://x.example/a', 'http://127.0.0.1:1/m//')).toBe(
      'http://127.0.0.1:1/m/x.example/a',
    )
  })

  it('are split into host, name and tag for images', () => {
    expect(parseReference('registry.k8s.io/e2e-test-images/agnhost:2.63.0')).toEqual({
      host: 'registry.k8s.io',
      name: 'e2e-test-images/agnhost',
      tag: '2.63.0',
    })
    expect(() => parseReference('agnhost')).toThrow('not an image reference')
  })
})

it('another minor version of etcd replaces the binaries and the image of the common one', async () => {
  const pins = selectPins(await readPins(knownVersions[0]), { optional: ['etcd-3.7'] })
  const { etcd, etcdctl, etcdutl } = getBinaryVersions(pins)
  expect([etcd, etcdctl, etcdutl]).toEqual([expect.stringMatching(/^v3\.7\./), etcd, etcd])
  expect(pins.modules.filter(({ name }) => name.startsWith('etcd'))).toHaveLength(1)
  expect(pins.releases.filter(({ programs }) => programs.includes('etcd'))).toMatchObject([
    { url: expect.stringContaining(etcd), digest: expect.any(String) },
  ])
  expect(pins.images.filter(({ program }) => program === 'etcd')).toMatchObject([
    { reference: `registry.k8s.io/etcd:${etcd.slice(1)}-0` },
  ])
  expect(
    await readFile(`${pinsDir}/${pinnedModules.etcd[etcd.slice(1)]}/go.mod`, 'utf8'),
  ).toContain(`go.etcd.io/etcd/server/v3 ${etcd} `)
})

it.each([
  ['v1.37.3', [], '75e8935af80507b1ed281481'],
  ['v1.36.3', [], 'af11bba438f94bd93225fc6d'],
  ['v1.37.3', ['metallb', 'etcd-3.7'], 'f5739d0a2018de09d50a94d8'],
  ['v1.34.3', ['etcd-3.5'], 'ebad9b0467ec52609033ab97'],
])(
  'the bundle of release 0.4.0 for %s %j keeps its digest, so that its clusters need no new one',
  async (kubernetesVersion, optional, digest) => {
    const desired = toBundleSpec(
      parseStoredBundle(JSON.stringify({ kubernetesVersion, optional, binaries: {} })),
    )
    const pins = await readSelectedPins({ ...desired, processor: 'amd64' })

    expect(await contentKey(pins, pinsDir)).toBe(digest)
    expect(pins.releases.filter((release) => !release.digest)).toEqual([])
  },
)

it.each(
  Object.entries(pinnedModules).flatMap(([name, modules]) =>
    Object.entries(modules).map(([version, module]) => [name, version, module]),
  ),
)('%s %s is the version in bundle/%s', async (name, version, module) => {
  expect(await readFile(join(pinsDir, module, 'go.mod'), 'utf8')).toMatch(
    new RegExp(`^\\t\\S+[/.]${name}(\\.io/etcd/server)?(/v\\d)? v${version}\\b`, 'm'),
  )
})
