import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'

/** A file or directory that quorate kept when it replaced something. */
export interface SetAside {
  machine: string
  path: string
  /**
   * `etcd`: data of a previous member. `files`: replaced files and objects. `original`: the host's
   * own file, which `leave` puts back.
   */
  kind: 'etcd' | 'files' | 'original'
  sizeBytes: number
  /** ISO 8601. */
  since: string
}

/**
 * Everything that is set aside on a machine, the oldest first. Changes nothing. `root` is for
 * tests.
 */
export const listSetAsideFiles = async (
  machine: Pick<Machine, 'name' | 'sh'>,
  root = '',
): Promise<SetAside[]> => {
  const { stdout } = await machine.sh(guestScript('observe/set-aside.sh', { root }), {
    timeoutMs: 30_000,
  })

  const items = [...stdout.matchAll(/^(etcd|files|original) (\d+) (\d+) (\/.*)$/gm)].map(
    ([, kind, kib, seconds, path = '']) => ({
      machine: machine.name,
      path,
      kind: kind as SetAside['kind'],
      sizeBytes: Number(kib) * 1024,
      since: new Date(Number(seconds) * 1000).toISOString(),
    }),
  )

  return items.sort((a, b) => a.since.localeCompare(b.since) || a.path.localeCompare(b.path))
}
