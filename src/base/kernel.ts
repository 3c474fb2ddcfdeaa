/** Major and minor version of Linux. */
export type KernelVersion = readonly [major: number, minor: number]

/** Whether a kernel release, such as `5.15.0-130-generic`, is older than a version. */
export const isOlderKernel = (release: string, [major, minor]: KernelVersion): boolean => {
  const [releaseMajor = 0, releaseMinor = 0] = release.split(/[.-]/).map(Number)
  return releaseMajor < major || (releaseMajor === major && releaseMinor < minor)
}
