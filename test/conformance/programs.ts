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
 * Programs of Kubernetes' test images that the bundle does not have, and the runner that starts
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
const makeModule = async (dir: string, version: string): Promise<string> => {
  const bundle = join(pinsDir, getVersionDetails(version).module)
  const [mod, suite] = await Promise.all([
    readFile(join(bundle, 'go.mod'), 'utf8'),
    readFile(main, 'utf8'),
  ])
  const own = mod
    .replace(/^module .*/m, 'module quorate.dev/conformance')
    .replace(/^tool \([^)]*\)/m, '')
  const text = `${own}\ntool (\n${Object.values(tools).join('\n')}\n)\n`

  const name = `module-${version}-${computeCacheKey(text, suite)}`
  const at = join(dir, name)
  const complete = join(at, 'complete')
  if ((await readFile(complete, 'utf8').catch(() => '')) !== '') return name

  await mkdir(at, { recursive: true })
  await Promise.all([
    copyFile(join(bundle, 'go.sum'), join(at, 'go.sum')),
    copyFile(main, join(at, 'main.go')),
  ])
  await writeFile(join(at, 'go.mod'), text)
  await runProcess(['env', '-C', at, 'GOWORK=off', 'GOFLAGS=', 'go', 'mod', 'tidy'], {
    timeoutMs: 600_000,
  })

  await writeFile(complete, 'yes\n')
  return name
}

export interface TestPrograms {
  /** Path of each program. */
  programs: Record<string, string>
  /** Directory with the sources of Kubernetes. */
  sources: string
}

/**
 * Compiles the tests of one version of Kubernetes. This takes about 15 minutes on two CPUs, once.
 */
export const testPrograms = async (
  cache: Cache,
  version: string,
  emit: Emit,
  signal: AbortSignal,
): Promise<TestPrograms> => {
  const { modules } = await readPins(version)
  const ldflags = modules.find(({ name }) => name === 'kubernetes')?.ldflags ?? []
  const module = await makeModule(cache.root, version)

  const pin: ModulePin = {
    name: 'conformance',
    module,
    ldflags,
    programs: [
      // ginkgo accepts a compiled program only if its name ends in .test.
      { tool: 'quorate.dev/conformance', as: 'conformance.test', output: 'conformance', version },
      ...Object.entries(tools).map(([as, tool]) => ({ tool, as, version })),
    ],
  }

  const programs = await compileModules(cache, cache.root, [pin], emit, { signal })
  const where = [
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

  const { stdout } = await runProcess(where, { timeoutMs: 60_000, signal })
  return { programs, sources: stdout.trim() }
}
