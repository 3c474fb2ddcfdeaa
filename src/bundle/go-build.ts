// Runs the Go toolchain to compile the binaries of one module. A `pin` is the module's entry in
// bundle.yaml, and `dir` is the directory with its go.mod.

import { mkdir, readFile, rename } from 'node:fs/promises'
import { availableParallelism, totalmem } from 'node:os'
import { join } from 'node:path'
import { getDefaultArch, toNodeArch } from '../base/architecture.js'
import { fallBackTo } from '../base/trace.js'
import { runProcess } from '../machine/process.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { withParentDeathSignal } from './parent-death-signal.js'
import { listModuleFiles, type ModulePin } from './pins.js'

export interface BuildProgress {
  done: number
  total: number
  /** The package that is being compiled. */
  note: string
}

const hourMs = 3_600_000

/**
 * Omits debug information, which would double the size of the binaries on every machine. The
 * compiler does not generate it either, which saves a tenth of its time. -trimpath makes the result
 * independent of the build directory.
 */
const buildFlags = (pin: ModulePin): string[] => [
  '-trimpath',
  '-gcflags=all=-dwarf=false',
  '-buildvcs=false',
  '-mod=readonly',
  '-ldflags',
  ['-s', '-w', ...(pin.ldflags ?? [])].join(' '),
  '-tags',
  (pin.tags ?? []).join(','),
]

/** Any Go from 1.21 on is enough, because it downloads the toolchain that a go.mod requires. */
const isOldGo = (version: string): boolean => {
  const [, minor] = /^go1\.(\d+)/.exec(version) ?? []
  return minor !== undefined && Number(minor) < 21
}

/**
 * Returns "go1.26.8". Throws go-missing if Go is not installed, go-too-old if it cannot read the
 * go.mod files.
 */
export const readGoVersion = async (): Promise<string> => {
  const result = await runProcess(['go', 'env', 'GOVERSION'], { timeoutMs: 20_000 }).catch(
    fallBackTo(undefined),
  )
  if (!result) throw problemError('go-missing')

  const version = result.stdout.trim()
  if (isOldGo(version)) throw problemError('go-too-old', { version })

  return version
}

export const canCompile = (): Promise<boolean> =>
  readGoVersion().then(() => true, fallBackTo(false))

/**
 * All inputs of `buildModule`, for the cache key. The go.sum contains the digest of every
 * source.
 */
export const readBuildInputs = async (
  dir: string,
  { processor = getDefaultArch(), ...pin }: ModulePin,
  go: string,
): Promise<unknown[]> => [
  pin,
  buildFlags(pin),
  await Promise.all((await listModuleFiles(dir)).map((name) => readFile(join(dir, name), 'utf8'))),
  go,
  toNodeArch(processor),
]

/**
 * Lists the packages of a module's binaries, which downloads their sources. `fresh` counts those
 * that are up to date in Go's build cache.
 */
export const listPackages = async (
  dir: string,
  pin: ModulePin,
  signal?: AbortSignal,
): Promise<{ all: Set<string>; fresh: number }> => {
  const format = '{{.ImportPath}} {{.Stale}}'
  const tools = pin.programs.map((binary) => binary.tool)
  const { stdout } = await runGo(
    dir,
    pin,
    ['list', '-deps', '-f', format, ...buildFlags(pin), ...tools],
    {
      ...(signal ? { signal } : {}),
    },
  )
  const lines = stdout.split('\n').filter((line) => line !== '' && !line.startsWith('unsafe '))

  return {
    all: new Set(lines.map((line) => line.split(' ')[0] ?? '')),
    fresh: lines.filter((line) => line.endsWith(' false')).length,
  }
}

/**
 * Builds the binaries of one module into `out`. Progress counts packages. Those in Go's own cache
 * count as done from the start, so a killed build resumes where it stopped. Throws build-failed
 * with the output of the compiler, cache-disk-full if the disk is full.
 */
export const buildModule = async (
  dir: string,
  pin: ModulePin,
  out: string,
  packages: { all: Set<string>; fresh: number },
  onProgress: (progress: BuildProgress) => void,
  signal?: AbortSignal,
): Promise<void> => {
  await mkdir(out, { recursive: true })
  const total = packages.all.size
  const startedPackages = new Set<string>()
  onProgress({ done: packages.fresh, total, note: '' })

  await runGo(
    dir,
    pin,
    [
      'build',
      '-v',
      '-p',
      `${availableParallelism()}`,
      ...buildFlags(pin),
      '-o',
      `${out}/`,
      ...pin.programs.map((binary) => binary.tool),
    ],
    {
      settings: threadSettings(),
      ...(signal ? { signal } : {}),
      // -v prints each package when its compilation starts. The previous package is finished by
      // then, except for those that other cores still compile.
      onLine: (line) => {
        if (!packages.all.has(line)) return
        startedPackages.add(line)
        onProgress({
          done: Math.min(packages.fresh + startedPackages.size - 1, total),
          total,
          note: line,
        })
      },
    },
  )

  for (const binary of pin.programs) {
    if (binary.output && binary.output !== binary.as) {
      await rename(join(out, binary.output), join(out, binary.as))
    }
  }

  onProgress({ done: total, total, note: '' })
}

/**
 * By default, the compiler collects garbage often to save memory. If the computer has enough
 * memory, garbage collection starts only at this limit, which makes a cold build a tenth faster.
 * The calculation allows one process for each core, and the linker.
 */
const memorySettings = (): string[] => {
  const mibPerProcess = Math.floor(totalmem() / 2 ** 20 / (2 * availableParallelism()))
  return mibPerProcess >= 1500 ? ['GOGC=off', `GOMEMLIMIT=${mibPerProcess}MiB`] : []
}

/**
 * With few CPUs, there are always enough other packages to compile, so a second thread for one
 * package only costs time: 7 % less CPU time was measured without it. With many, the last packages
 * of a module would wait for each other.
 */
const threadSettings = (): string[] => (availableParallelism() <= 4 ? ['GOMAXPROCS=1'] : [])

const runGo = async (
  dir: string,
  pin: ModulePin,
  args: readonly string[],
  {
    settings = [],
    ...options
  }: { signal?: AbortSignal; onLine?: (line: string) => void; settings?: readonly string[] },
): Promise<{ stdout: string }> => {
  const variables = [
    `CGO_ENABLED=${pin.cgo ? 1 : 0}`,
    'GOWORK=off',
    'GOFLAGS=',
    ...memorySettings(),
    ...settings,
  ]

  const env = {
    ...Object.fromEntries(variables.map((variable) => variable.split('='))),
    GOOS: 'linux',
    GOARCH: pin.processor ?? getDefaultArch(),
  }

  const result = await runProcess(withParentDeathSignal(['go', ...args]), {
    name: 'go',
    cwd: dir,
    env,
    timeoutMs: hourMs,
    allowFailure: true,
    ...options,
  }).catch((error: unknown) => {
    if (error instanceof ProblemError && error.problem.code === problemCodes['command-timed-out']) {
      throw problemError(
        'build-failed',
        { module: pin.name, output: 'not done after an hour' },
        { cause: error },
      )
    }

    throw error
  })

  if (result.exit === 0) return result

  const output = result.stderr.trim()
  if (/no space left on device/.test(output)) {
    throw problemError('cache-disk-full', { where: "Go's caches" })
  }

  // The output has a line for each package, and the errors at the end.
  throw problemError('build-failed', {
    module: pin.name,
    output: output.split('\n').slice(-12).join('\n').slice(-800),
  })
}
