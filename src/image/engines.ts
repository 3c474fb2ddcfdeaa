import { lastLine, runProcess } from '../machine/process.js'
import { findSudoUser } from './sudo-user.js'

export interface EngineOptions {
  signal: AbortSignal
  /** Called for an engine that is installed but cannot say whether it has the image. */
  onFailure(engine: string, reason: string): void
}

const saveTimeoutMs = 3_600_000
const commandNotFoundExit = 127

/**
 * Writes an image of a local Docker or podman to `archive`. Returns the engine that had it, or
 * undefined. Throws command-failed, disk-full.
 */
export const saveFromEngine = async (
  name: string,
  archive: string,
  { signal, onFailure }: EngineOptions,
): Promise<string | undefined> => {
  const user = await findSudoUser(process.env)
  // podman has separate images for each user.
  const engines = [['docker'], ...(user ? [[...user.prefix, 'podman']] : []), ['podman']]
  for (const command of engines) {
    const engine = command.at(-1) ?? ''
    const { exit, stderr } = await runProcess(
      ['/usr/bin/env', ...command, 'image', 'inspect', name],
      { name: engine, signal, allowFailure: true },
    )
    if (exit === 0) {
      await runProcess(['/bin/sh', '-c', 'exec "$@" > "$0"', archive, ...command, 'save', name], {
        name: engine,
        signal,
        timeoutMs: saveTimeoutMs,
      })

      return engine
    }

    const isImageMissing = /no such (image|object)|image not known|failed to find image/i.test(
      stderr,
    )
    if (exit !== commandNotFoundExit && !isImageMissing) onFailure(engine, lastLine(stderr))
  }

  return undefined
}
