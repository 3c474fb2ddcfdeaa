import { canRunLocally } from '../base/architecture.js'
import { discardError } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'
import type { Source } from './bundle.js'
import { canCompile, readGoVersion } from './go-build.js'
import { withHttpResponse } from './http.js'
import type { Pins, ReleasePin } from './pins.js'
import { toMirrorUrl } from './release-url.js'

/** Whether the server of the official releases responds within 2 s. */
export const canDownload = async (
  releases: readonly ReleasePin[],
  signal: AbortSignal | undefined,
): Promise<boolean> => {
  const url = releases.find((pin) => pin.url)?.url
  if (url === undefined) return false

  const options = {
    method: 'HEAD',
    retry: { stallMs: 2000, attempts: 1, pauseMs: 0 },
    ...(signal ? { signal } : {}),
  } as const

  return withHttpResponse(toMirrorUrl(url), options, async (response) => response.ok).catch(
    (error: unknown) => {
      discardError(error)
      signal?.throwIfAborted()
      return false
    },
  )
}

/**
 * Returns the sources of the binaries in the order to try them: `releases` (download) or `modules`
 * (compile with Go). `auto` prefers releases, because compiling takes minutes. Without Go, releases
 * are tried even if their server does not respond in time. Throws go-missing, go-too-old,
 * invalid-usage.
 */
export const chooseSources = async (
  desired: Source | 'auto',
  { releases, processor }: Pick<Pins, 'releases' | 'processor'>,
  emit: Emit,
  signal?: AbortSignal,
): Promise<[Source, ...Source[]]> => {
  if (desired === 'modules' && !canRunLocally(processor)) {
    const reason = `only Linux on ${processor} can compile runc for ${processor}`
    throw problemError('invalid-usage', {
      command: 'COMMAND --source modules',
      what: reason,
      remedy: 'use --source releases',
    })
  }

  if (desired === 'releases' || !canRunLocally(processor)) return ['releases']
  if (desired === 'modules') {
    // Throws if Go is missing or too old.
    await readGoVersion()
    return ['modules']
  }

  if (!(await canCompile()) || (await canDownload(releases, signal))) return ['releases', 'modules']

  emit({
    type: 'note',
    level: 'info',
    text: 'the official releases are not reachable; compiling the binaries, which takes minutes',
  })

  return ['modules']
}
