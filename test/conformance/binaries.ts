import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cache } from '../../src/bundle/cache.js'
import { computeCacheKey } from '../../src/bundle/cache-key.js'
import { compileModules } from '../../src/bundle/from-modules.js'
import type { ModulePin } from '../../src/bundle/pins.js'
import { pinsDir, readPins } from '../../src/bundle/pins.js'
import { getVersionDetails } from '../../src/config/versions.js'
import { runProcess } from '../../src/machine/process.js'
import type { Emit } from '../../src/model/event.js'
import { packageFile } from '../../src/package.js'

/**
 * Binaries of Kubernetes' test images that the bundle does not have, and the runner that starts
 * tests in parallel.
 */
const tools = {
  ginkgo: 'github.com/onsi/ginkgo/v2/ginkgo',
  nonewprivs: 'k8s.io/kubernetes/test/images/nonewprivs',
  'regression-issue-74839': 'k8s.io/kubernetes/test/images/regression-issue-74839',
  'sample-apiserver': 'k8s.io/sample-apiserver',
}

const main = packageFile('test/conformance/suite/main.go')

/**
 * Creates the go.mod of the tests from that of the bundle, so that both use the same sources. Go
 * adds the digests of further sources from its checksum database. Returns the name of the directory
 * in `dir`.
 */
const createModule = async (dir: string, version: string): Promise<string> => {
  const bundle = join(pinsDir, getVersionDetails(version).module)
  const [mod, suite] = await Promise.all([
    readFile(join(bundle, 'go.mod'), 'utf8'),
    readFile(main, 'utf8'),
  ])
  const baseMod = mod
    .replace(/^module .*/m, 'module quorate.dev/conformance')
    .replace(/^tool \([^)]*\)/m, '')
  const text = `${baseMod}\ntool (\n${Object.values(tools).join('\n')}\n)\n`

  const name = `module-${version}-${computeCacheKey(text, suite)}`
  const moduleDirectory = join(dir, name)
  const complete = join(moduleDirectory, 'complete')
  if ((await readFile(complete, 'utf8').catch(() => '')) !== '') return name

  await mkdir(moduleDirectory, { recursive: true })
  await Promise.all([
    copyFile(join(bundle, 'go.sum'), join(moduleDirectory, 'go.sum')),
    copyFile(main, join(moduleDirectory, 'main.go')),
  ])
  await writeFile(join(moduleDirectory, 'go.mod'), text)
  await runProcess(['env', '-C', moduleDirectory, 'GOWORK=off', 'GOFLAGS=', 'go', 'mod', 'tidy'], {
    timeoutMs: 600_000,
  })

  await writeFile(complete, 'yes\n')
  return name
}

export interface ConformanceBinaries {
  /** Path of each binary. */
  binaries: Record<string, string>
  /** Directory with the sources of Kubernetes. */
  sources: string
}

/**
 * Compiles the tests of one version of Kubernetes. This takes about 15 minutes on two CPUs, once.
 */
export const compileConformanceBinaries = async (
  cache: Cache,
  version: string,
  emit: Emit,
  signal: AbortSignal,
): Promise<ConformanceBinaries> => {
  const { modules } = await readPins(version)
  const ldflags = modules.find(({ name }) => name === 'kubernetes')?.ldflags ?? []
  const module = await createModule(cache.root, version)

  const pin: ModulePin = {
    name: 'conformance',
    module,
    ldflags,
    programs: [
      // ginkgo accepts a compiled binary only if its name ends in .test.
      { tool: 'quorate.dev/conformance', as: 'conformance.test', output: 'conformance', version },
      ...Object.entries(tools).map(([as, tool]) => ({ tool, as, version })),
    ],
  }

  const binaries = await compileModules(cache, cache.root, [pin], emit, { signal })
  const listSourcesCommand = [
    'env',
    '-C',
    join(cache.root, module),
    'GOWORK=off',
    'go',
    'list',
    '-m',
    '-f',
    '{{.Dir}}',
    'k8s.io/kubernetes',
  ] as const

  const { stdout } = await runProcess(listSourcesCommand, { timeoutMs: 60_000, signal })
  return { binaries, sources: stdout.trim() }
}
