// Compiles a bundle's binaries from the Go modules that bundle.yaml pins, and stores them in the
// cache. from-releases.ts is the alternative, which downloads them.

import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { stepTitles } from '../model/step-titles.js'
import type { Cache, ProduceOptions } from './cache.js'
import { computeCacheKey } from './cache-key.js'
import { buildModule, listPackages, readBuildInputs, readGoVersion } from './go-build.js'
import { ensureHostPackages } from './host-packages.js'
import type { ModulePin } from './pins.js'
import { shownStep } from './progress.js'

/** The name of the cache directory for a module's binaries. `go` is the Go version. */
export const moduleLabel = async (dir: string, pin: ModulePin, go: string): Promise<string> =>
  `${pin.name}-${computeCacheKey(await readBuildInputs(join(dir, pin.module), pin, go))}`

type Packages = Awaited<ReturnType<typeof listPackages>>

/** Progress of all modules together: compiled packages and their total. */
class CompileProgress {
  readonly #byModule = new Map<string, { done: number; total: number }>()

  constructor(readonly show: (done: number, total: number, note: string) => void) {}

  set(module: string, done: number, total: number, note: string): void {
    this.#byModule.set(module, { done, total })
    const modules = [...this.#byModule.values()]
    this.show(
      modules.reduce((sum, counts) => sum + counts.done, 0),
      modules.reduce((sum, counts) => sum + counts.total, 0),
      note,
    )
  }
}

/**
 * Returns the path of every binary and compiles those that the cache does not contain. The sources
 * of all modules are downloaded at once, and a module is compiled as soon as its sources are
 * complete, so the network and the CPU work at the same time. Modules are compiled one after
 * another, because one uses all cores, and later ones reuse the packages of Go's standard library.
 * Throws go-missing, build-failed, cache-disk-full, go-too-old.
 */
export const compileModules = async (
  cache: Cache,
  dir: string,
  pins: readonly ModulePin[],
  emit: Emit,
  options: ProduceOptions,
): Promise<Record<string, string>> => {
  const go = await readGoVersion()
  const labels = new Map(
    await Promise.all(pins.map(async (pin) => [pin, await moduleLabel(dir, pin, go)] as const)),
  )
  const findCached = (pin: ModulePin): string | undefined => cache.find(labels.get(pin) ?? '')

  await shownStep(
    emit,
    'bundle/programs',
    stepTitles.compiledBinaries,
    async (reportProgress) => {
      const missing = pins.filter((pin) => !findCached(pin))
      if (missing.length === 0) return

      const stop = new AbortController()
      const signal = options.signal ? AbortSignal.any([options.signal, stop.signal]) : stop.signal
      const progress = new CompileProgress((done, total, note) =>
        reportProgress(done, total, 'packages', note),
      )
      const listings = new Map<ModulePin, Promise<{ pin: ModulePin; packages: Packages }>>()

      for (const pin of missing) {
        const list = async (): Promise<{ pin: ModulePin; packages: Packages }> => {
          if (pin.cgo) await ensureHostPackages(emit, 'runc', signal)
          const modulePackages = await listPackages(join(dir, pin.module), pin, signal)
          progress.set(
            pin.name,
            modulePackages.fresh,
            modulePackages.all.size,
            `sources of ${pin.name}`,
          )
          return { pin, packages: modulePackages }
        }

        const packages = list()
        // Avoids an unhandled rejection. The loop below throws the error.
        packages.catch(fallBackTo(undefined))
        listings.set(pin, packages)
      }

      reportProgress(0, 0, 'packages', 'fetching sources')
      try {
        while (listings.size > 0) {
          const { pin, packages } = await Promise.race(listings.values())
          listings.delete(pin)
          await cache.produce(
            labels.get(pin) ?? pin.name,
            (outDir) =>
              buildModule(
                join(dir, pin.module),
                pin,
                outDir,
                packages,
                (update) => progress.set(pin.name, update.done, update.total, update.note),
                signal,
              ),
            { ...options, signal },
          )

          progress.set(pin.name, packages.all.size, packages.all.size, pin.name)
        }
      } finally {
        // After the caller has received an error, nothing may still write to Go's caches.
        stop.abort(new Error('another module failed'))
        await Promise.allSettled(listings.values())
      }
    },
    options.signal,
  )

  const paths: Record<string, string> = {}
  for (const pin of pins) {
    for (const binary of pin.programs) paths[binary.as] = join(findCached(pin) ?? '', binary.as)
  }
  return paths
}
