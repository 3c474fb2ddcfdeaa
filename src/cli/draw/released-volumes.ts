import { formatMemorySize, plural } from '../../drill/report/format.js'
import type { SetAsideList } from '../../operate/commands/set-aside-list.js'
import { formatTable } from '../output/table.js'
import type { Style } from './topology.js'

type Volumes = SetAsideList['volumes']

/** The kubelet deletes images below 15 % of free space, and evicts pods below 10 %. */
const lowFreeShare = 0.25

const sumSizes = (volumes: Volumes): number =>
  volumes.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0)

const areMeasured = (volumes: Volumes): boolean =>
  volumes.every(({ sizeBytes }) => sizeBytes !== undefined)

const describeSize = (volumes: Volumes): string => {
  const sizeBytes = sumSizes(volumes)
  if (sizeBytes < 2 ** 20) return areMeasured(volumes) ? 'less than 1 MiB' : 'an unknown size'

  return `${areMeasured(volumes) ? '' : 'at least '}${formatMemorySize(sizeBytes)}`
}

/** Warns if the volumes of one machine take more than is left, or matter on a disk that runs low. */
const describeFullDisk = (volumes: Volumes): string | undefined => {
  const disks = volumes.flatMap(({ disk }) => disk ?? [])
  const [disk] = disks.sort((a, b) => a.freeBytes / a.sizeBytes - b.freeBytes / b.sizeBytes)
  if (!disk) return undefined

  const sizeBytes = sumSizes(volumes)
  const matters = !areMeasured(volumes) || sizeBytes >= disk.sizeBytes / 100
  const isLow = disk.freeBytes < disk.sizeBytes * lowFreeShare
  if (!(isLow && matters) && sizeBytes <= disk.freeBytes) return undefined

  const free = `${formatMemorySize(disk.freeBytes)} of ${formatMemorySize(disk.sizeBytes)}`
  return `Released volumes take ${describeSize(volumes)} on ${volumes[0]?.machine}, whose disk has only ${free} free. To delete one: quorate set-aside prune --volume NAME`
}

/** The lines of `status`. */
export const renderReleasedVolumes = (volumes: Volumes, { palette }: Style): string[] => {
  if (volumes.length === 0) return []

  const warnings = [...new Set(volumes.map(({ machine }) => machine))].flatMap(
    (machine) => describeFullDisk(volumes.filter((volume) => volume.machine === machine)) ?? [],
  )

  return [
    `  Kept from deleted claims: ${plural(volumes.length, 'released volume')}, ${describeSize(volumes)}. To see them: quorate set-aside list`,
    ...warnings.map((warning) => `  ${palette.yellow('warning')}: ${warning}`),
  ]
}

export const renderVolumeTable = (volumes: Volumes): string => {
  const rows = volumes.map(({ name, claim, machine, sizeBytes, since, lacks }) => [
    name,
    claim,
    machine,
    sizeBytes === undefined ? 'unknown' : formatMemorySize(sizeBytes),
    since?.slice(0, 10) ?? '',
    lacks ? `released, has no ${lacks}` : 'released',
  ])

  return formatTable(['VOLUME', 'CLAIM', 'MACHINE', 'SIZE', 'SINCE', 'STATE'], rows)
}
