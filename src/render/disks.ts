/**
 * An `After=` line that orders a unit after every mount that may hold these directories, whose
 * names must have no dashes. Without it, systemd does not wait for a `nofail` mount. It adds no
 * requirement, so a failed disk only delays the start.
 */
export const renderAfterMounts = (...directories: string[]): string => {
  const mounts = directories.flatMap((directory) => {
    const segments = directory.split('/').slice(1)
    return segments.map((_, i) => `${segments.slice(0, i + 1).join('-')}.mount`)
  })

  return `After=${[...new Set(mounts)].join(' ')}`
}
