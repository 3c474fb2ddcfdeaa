import type { Emit } from '../model/event.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import type { Source } from './bundle.js'
import type { Cache } from './cache.js'
import { moduleLabel, programsFromModules } from './from-modules.js'
import { programsFromReleases, type ReleaseOptions, releaseLabel } from './from-releases.js'
import { canCompile, goVersion } from './go-build.js'
import type { Pins } from './pins.js'
import { together } from './together.js'

export interface ProgramsWork {
  cache: Cache
  /** Directory of the pins. */
  dir: string
  pins: Pins
  emit: Emit
  options: ReleaseOptions
}

/** The programs of one source, whether the cache has them yet or not. */
export interface Programs {
  source: Source
  /** Label of the artefact with each program, by the name of the program. */
  labels: ReadonlyMap<string, string>
}

/**
 * What a source compiles and what it downloads. A module without a listed release is compiled for
 * both.
 */
const divide = (
  source: Source,
  { modules, releases, processor }: Pins,
): Pick<Pins, 'modules' | 'releases'> => {
  const released = releases.flatMap(({ programs }) => programs)
  const compiled = modules.filter(
    ({ only, programs }) =>
      source === 'modules' || (only && !programs.some(({ as }) => released.includes(as))),
  )

  return {
    modules: compiled.map((pin) => ({ ...pin, processor })),
    releases: source === 'modules' ? [] : releases,
  }
}

/** Throws go-missing, addon-needs-go and go-too-old, for modules. */
export const locatePrograms = async (
  source: Source,
  pins: Pins,
  dir: string,
): Promise<Programs> => {
  const { modules, releases } = divide(source, pins)
  const labels = new Map(
    releases.flatMap((pin) => pin.programs.map((name) => [name, releaseLabel(pin)] as const)),
  )
  if (modules.length === 0) return { source, labels }
  if (source === 'releases' && !(await canCompile())) {
    throw problemError('addon-needs-go', { names: modules.map(({ name }) => name).join(', ') })
  }

  const go = await goVersion()
  for (const pin of modules) {
    const label = await moduleLabel(dir, pin, go)
    for (const { as } of pin.programs) labels.set(as, label)
  }

  return { source, labels }
}

/**
 * Puts the programs into the cache, from the first source that delivers them, and runs `use` at the
 * same time. If a source fails, `use` is aborted, and starts again with the next one. A file with a
 * wrong digest is an error, not a reason to try another source.
 */
export const withPrograms = async <T>(
  [source, ...others]: readonly [Source, ...Source[]],
  work: ProgramsWork,
  use: (programs: Programs, work: ProgramsWork) => Promise<T>,
): Promise<T> => {
  const { cache, dir, pins, emit, options } = work
  const programs = await locatePrograms(source, pins, dir)
  try {
    const [result] = await together(options.signal, (signal) => {
      const own = { ...options, signal }
      const { modules, releases } = divide(source, pins)
      const compiled =
        modules.length > 0 ? programsFromModules(cache, dir, modules, emit, own) : undefined

      const downloaded =
        releases.length > 0
          ? programsFromReleases(
              cache,
              releases,
              emit,
              own,
              compiled && { step: 'bundle/releases' },
            )
          : undefined

      return [
        use(programs, { ...work, options: own }),
        Promise.resolve(compiled),
        Promise.resolve(downloaded),
      ] as const
    })

    return result
  } catch (error) {
    const [next, ...rest] = others
    const failed =
      error instanceof ProblemError && error.problem.code === problemCodes['download-failed']
    if (!next || !failed || options.signal?.aborted) throw error

    const { url = '' } = error.problem.data
    if (!(await canCompile())) {
      throw problemError('no-bundle-source', { url, reason: error.summary }, { cause: error })
    }

    const text = `${url}: ${error.summary}. Compiling the programs instead, which takes minutes`
    emit({ type: 'note', level: 'warning', text })
    return withPrograms([next, ...rest], work, use)
  }
}
