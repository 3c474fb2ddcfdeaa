import { type Problem, problemError } from '../model/problem.js'
import { guestScript } from './guest-script.js'
import type { Machine } from './machine.js'

/** The free space for a directory. Directories with the same `disk` share it. */
export interface Space {
  folder: string
  freeBytes: number
  disk: string
  mount: string
}

/** What will be written to a directory, and how much must stay free beside it. */
export interface Need {
  bytes: number
  reserveBytes: number
}

export const spaceScript = (directories: readonly string[]): string =>
  guestScript('machine/free-space.sh', { folders: directories.join(' ') })

/** Parses the lines of `spaceScript`. */
export const parseSpaces = (text: string): Space[] =>
  [...text.matchAll(/^space (\S+) (\d+) (\S+) (.+)$/gm)].map(
    ([, folder = '', free, disk = '', mount = '']) => ({
      folder,
      freeBytes: Number(free),
      disk,
      mount,
    }),
  )

const mib = 1024 ** 2

/**
 * Data of machine-disk-too-small for each disk with too little space. What its directories need
 * adds up; their reserve is the same space. A directory that could not be measured has none.
 */
export const missingSpace = (
  spaces: readonly Space[],
  needs: Readonly<Record<string, Need>>,
): Problem['data'][] => {
  const desired = Object.entries(needs).map(([folder, need]) => ({
    need,
    space: spaces.find((space) => space.folder === folder) ?? {
      folder,
      freeBytes: 0,
      disk: folder,
      mount: folder,
    },
  }))

  return [...new Set(desired.map(({ space }) => space.disk))].flatMap((disk) => {
    const own = desired.filter(({ space }) => space.disk === disk)
    const bytes =
      own.reduce((sum, { need }) => sum + need.bytes, 0) +
      Math.max(...own.map(({ need }) => need.reserveBytes))
    const { freeBytes = 0, mount = disk } = own[0]?.space ?? {}
    const [needMiB, freeMiB] = [Math.ceil(bytes / mib), Math.floor(freeBytes / mib)]

    return freeMiB >= needMiB ? [] : [{ folder: mount, freeMiB, needMiB }]
  })
}

/** Throws machine-disk-too-small if a disk of the machine has less space. */
export const requireSpace = async (
  machine: Machine,
  needs: Readonly<Record<string, Need>>,
): Promise<void> => {
  const { stdout } = await machine.sh(spaceScript(Object.keys(needs)), { timeoutMs: 30_000 })
  const [missing] = missingSpace(parseSpaces(stdout), needs)
  if (missing) throw problemError('machine-disk-too-small', missing, { machine: machine.name })
}
