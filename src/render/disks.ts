/**
 * A line of a unit that orders it after the file systems that may hold these directories, whose
 * names have no dashes. Without it, systemd does not wait for one with the option nofail. It adds
 * no requirement, so a disk that fails only delays the start.
 */
export const afterDisksOf = (...directories: string[]): string => {
  const mounts = directories.flatMap((directory) => {
    const names = directory.split('/').slice(1)
    return names.map((_, i) => `${names.slice(0, i + 1).join('-')}.mount`)
  })

  return `After=${[...new Set(mounts)].join(' ')}`
}
