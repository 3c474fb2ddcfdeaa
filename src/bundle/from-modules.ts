import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import type { Cache, ProduceOptions } from './cache.js'
import { keyOf } from './digest.js'
import { buildInputs, buildModule, goVersion, listPackages } from './go-build.js'
import { ensureHostPackages } from './host-packages.js'
import type { ModulePin } from './pins.js'
import { shownStep } from './progress.js'

/** Label of the programs of one module in the cache. */
export const moduleLabel = async (dir: string, pin: ModulePin, go: string): Promise<string> =>
  `${pin.name}-${keyOf(await buildInputs(join(dir, pin.module), pin, go))}`

type Packages = Awaited<ReturnType<typeof listPackages>>

/** Progress of all modules together: compiled packages and their total. */
class Tally {
  readonly #of = new Map<string, { done: number; total: number }>()
  constructor(readonly show: (done: number, total: number, note: string) => void) {}
  set(module: string, done: number, total: number, note: string): void {
    this.#of.set(module, { done, total })
    const all = [...this.#of.values()]
    this.show(
      all.reduce((sum, m) => sum + m.done, 0),
      all.reduce((sum, m) => sum + m.total, 0),
      note,
    )
  }
}

/**
 * Returns the path of every program and compiles those that the cache does not contain. The sources
 * of all modules are downloaded at once, and a module is compiled as soon as its sources are
 * complete, so the network and the CPU work at the same time. Modules are compiled one after
 * another, because one uses all cores, and later ones reuse the packages of Go's standard library.
 * Throws go-missing, build-failed, cache-disk-full, go-too-old.
 */
export const programsFromModules = async (
  cache: Cache,
  dir: string,
  pins: readonly ModulePin[],
  emit: Emit,
  options: ProduceOptions,
): Promise<Record<string, string>> => {
  const go = await goVersion()
  const labels = new Map(
    await Promise.all(pins.map(async (pin) => [pin, await moduleLabel(dir, pin, go)] as const)),
  )
  const found = (pin: ModulePin): string | undefined => cache.find(labels.get(pin) ?? '')

  await shownStep(
    emit,
    'bundle/programs',
    'programs from Go modules',
    async (amount) => {
      const missing = pins.filter((pin) => !found(pin))
      if (missing.length === 0) return

      const stop = new AbortController()
      const signal = options.signal ? AbortSignal.any([options.signal, stop.signal]) : stop.signal
      const tally = new Tally((done, total, note) => amount(done, total, 'packages', note))
      const listed = new Map<ModulePin, Promise<{ pin: ModulePin; packages: Packages }>>()

      for (const pin of missing) {
        const list = async (): Promise<{ pin: ModulePin; packages: Packages }> => {
          if (pin.cgo) await ensureHostPackages(emit, 'runc')
          const all = await listPackages(join(dir, pin.module), pin, signal)
          tally.set(pin.name, all.fresh, all.all.size, `sources of ${pin.name}`)
          return { pin, packages: all }
        }

        const packages = list()
        packages.catch(fallBackTo(undefined))
        listed.set(pin, packages)
      }

      amount(0, 0, 'packages', 'fetching sources')
      try {
        while (listed.size > 0) {
          const { pin, packages } = await Promise.race(listed.values())
          listed.delete(pin)
          await cache.produce(
            labels.get(pin) ?? pin.name,
            (out) =>
              buildModule(
                join(dir, pin.module),
                pin,
                out,
                packages,
                (p) => tally.set(pin.name, p.done, p.total, p.note),
                signal,
              ),
            { ...options, signal },
          )

          tally.set(pin.name, packages.all.size, packages.all.size, pin.name)
        }
      } finally {
        // After the caller has received an error, nothing may still write to Go's caches.
        stop.abort(new Error('another module failed'))
        await Promise.allSettled(listed.values())
      }
    },
    options.signal,
  )

  const programs: Record<string, string> = {}
  for (const pin of pins) {
    for (const program of pin.programs) programs[program.as] = join(found(pin) ?? '', program.as)
  }
  return programs
}
