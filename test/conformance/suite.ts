import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { openCache } from '../../src/bundle/cache.js'
import { type Bundle, ensureBundle } from '../../src/bundle/ensure.js'
import { runProcess } from '../../src/machine/process.js'
import type { Emit } from '../../src/model/event.js'
import { packageFile } from '../../src/package.js'
import { compileConformanceBinaries } from './binaries.js'
import { registry } from './cluster.js'
import { buildTestImages } from './images.js'

const root = packageFile('.quorate/conformance')

/** Tests that every cluster must pass, but that are not conformance tests. */
const alsoSelected = ['KubeProxy should set TCP CLOSE_WAIT timeout']

/** The conformance tests of one version of Kubernetes, ready to run. */
export interface Suite {
  /** Directory for the results and the cluster. */
  dir: string
  binary: string
  ginkgo: string
  /** `env` and the variables of the test binary. */
  env: readonly [string, ...string[]]
  tests: string[]
  images: string
  /** The etcd image that one test runs. */
  etcdImage: string
  bundle: Bundle
}

/** Compiles the tests and creates their images, or finds both from an earlier run. */
export const prepare = async (version: string, emit: Emit, signal: AbortSignal): Promise<Suite> => {
  const dir = join(root, version)
  mkdirSync(join(dir, 'tmp'), { recursive: true })

  const cache = openCache(root)
  const bundle = await ensureBundle({ kubernetesVersion: version, source: 'auto', emit, signal })
  const { binaries, sources } = await compileConformanceBinaries(cache, version, emit, signal)
  const binary = binaries['conformance.test'] ?? ''
  const registries = join(dir, 'registries.yaml')

  writeFileSync(
    registries,
    `promoterE2eRegistry: ${registry.host}\nbuildImageRegistry: ${registry.host}\n`,
  )

  const env = [
    'env',
    `KUBE_TEST_REPO_LIST=${registries}`,
    `HOME=${dir}`,
    `TMPDIR=${join(dir, 'tmp')}`,
  ] as const

  const list = async (kind: string): Promise<string[]> =>
    (await runProcess([...env, binary, `--list-${kind}`], { timeoutMs: 120_000, signal })).stdout
      .split('\n')
      .map((line) => line.trim())

  const allTests = (await list('tests')).map((line) => line.replace(/^\S+:\d+: /, ''))
  const tests = allTests.filter(
    (name) => name.includes('[Conformance]') || alsoSelected.some((other) => name.includes(other)),
  )
  const allImages = await list('images')
  const references = allImages.filter((reference) => reference.startsWith(registry.host))
  const etcdImage = allImages.find((reference) => reference.includes('/etcd:')) ?? ''

  const images = await buildTestImages(
    cache,
    references,
    { ...bundle.binaries, ...binaries },
    sources,
    signal,
  )

  return { dir, binary, ginkgo: binaries.ginkgo ?? '', env, tests, images, etcdImage, bundle }
}
