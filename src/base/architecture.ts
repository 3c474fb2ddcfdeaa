/** Go's names for architectures, which most projects use. */
const goNames: Readonly<Record<string, string>> = {
  x86_64: 'amd64',
  x64: 'amd64',
  aarch64: 'arm64',
}

/** Converts the output of `uname -m` or process.arch to Go's name. */
export const toGoArch = (name: string): string => goNames[name] ?? name

/** Converts Go's name to that of process.arch, which cache keys use. */
export const toNodeArch = (arch: string): string => (arch === 'amd64' ? 'x64' : arch)

/** The architectures for which all cluster binaries are released. */
export const supportedArchitectures: readonly string[] = ['amd64', 'arm64']

/** Architecture of this computer: amd64, arm64. */
export const getLocalArch = (): string => toGoArch(process.arch)

export const isLinux = (): boolean => process.platform === 'linux'

/** Whether this computer can run Linux binaries of this architecture. */
export const canRunLocally = (arch: string): boolean => isLinux() && arch === getLocalArch()

/**
 * The architecture to assume when no machine is queried: that of a local lab, or else the most
 * common server architecture.
 */
export const getDefaultArch = (): string => (isLinux() ? getLocalArch() : 'amd64')
