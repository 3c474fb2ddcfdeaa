/** Go's names for architectures, which most projects use. */
const goNames: Readonly<Record<string, string>> = {
  x86_64: 'amd64',
  x64: 'amd64',
  aarch64: 'arm64',
}

/** Converts the output of `uname -m` or process.arch. */
export const processorName = (name: string): string => goNames[name] ?? name

/** The spelling of process.arch, which the keys of the cache use. */
export const nodeArch = (processor: string): string => (processor === 'amd64' ? 'x64' : processor)

/** The types for which all programs of a cluster are released. */
export const supportedProcessors: readonly string[] = ['amd64', 'arm64']

/** Architecture of this computer: amd64, arm64. */
export const ownProcessor = (): string => processorName(process.arch)

export const isLinux = (): boolean => process.platform === 'linux'

/** Whether this computer can run the programs of machines with this architecture. */
export const runsHere = (processor: string): boolean => isLinux() && processor === ownProcessor()

/**
 * The type that is meant if no machine is asked: that of a lab on this computer, or else the most
 * common one of servers.
 */
export const defaultProcessor = (): string => (isLinux() ? ownProcessor() : 'amd64')
