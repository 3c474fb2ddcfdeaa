import { problemError } from '../model/problem.js'
import type { ProblemData } from '../model/problem-data.js'
import { guestScript } from './guest-script.js'
import type { Machine } from './machine.js'

/** The free space for a directory. Directories with the same `disk` share it. */
export interface DiskSpace {
  folder: string
  freeBytes: number
  disk: string
  mount: string
}

/** What will be written to a directory, and how much must stay free beside it. */
export interface SpaceRequirement {
  bytes: number
  reserveBytes: number
}

export const renderFreeSpaceScript = (directories: readonly string[]): string =>
  guestScript('machine/free-space.sh', { folders: directories.join(' ') })

/** Parses the output of `renderFreeSpaceScript`. */
export const parseDiskSpaces = (text: string): DiskSpace[] =>
  [...text.matchAll(/^space (\S+) (\d+) (\S+) (.+)$/gm)].map(
    ([, directory = '', free, disk = '', mount = '']) => ({
      folder: directory,
      freeBytes: Number(free),
      disk,
      mount,
    }),
  )

const mib = 1024 ** 2

/**
 * Returns the data of a machine-disk-too-small problem for each disk with too little space. The
 * sizes of the directories on a disk add up, but they share one reserve, the largest. A directory
 * that could not be measured counts as having no free space.
 */
export const findSpaceShortages = (
  spaces: readonly DiskSpace[],
  needs: Readonly<Record<string, SpaceRequirement>>,
): ProblemData<'machine-disk-too-small', 'machine'>[] => {
  const directories = Object.entries(needs).map(([directory, need]) => ({
    need,
    space: spaces.find((space) => space.folder === directory) ?? {
      folder: directory,
      freeBytes: 0,
      disk: directory,
      mount: directory,
    },
  }))

  const shortages: ProblemData<'machine-disk-too-small', 'machine'>[] = []
  for (const disk of new Set(directories.map(({ space }) => space.disk))) {
    const onDisk = directories.filter(({ space }) => space.disk === disk)
    const dataBytes = onDisk.reduce((sum, { need }) => sum + need.bytes, 0)
    const reserveBytes = Math.max(...onDisk.map(({ need }) => need.reserveBytes))
    const needMiB = Math.ceil((dataBytes + reserveBytes) / mib)

    const { freeBytes = 0, mount = disk } = onDisk[0]?.space ?? {}
    const freeMiB = Math.floor(freeBytes / mib)
    if (freeMiB >= needMiB) continue

    shortages.push({ folder: mount, freeMiB, needMiB })
  }

  return shortages
}

/** Throws machine-disk-too-small if a disk of the machine has too little space. */
export const requireSpace = async (
  machine: Machine,
  needs: Readonly<Record<string, SpaceRequirement>>,
): Promise<void> => {
  const { stdout } = await machine.sh(renderFreeSpaceScript(Object.keys(needs)), {
    timeoutMs: 30_000,
  })
  const [shortage] = findSpaceShortages(parseDiskSpaces(stdout), needs)
  if (shortage) throw problemError('machine-disk-too-small', shortage, { machine: machine.name })
}
