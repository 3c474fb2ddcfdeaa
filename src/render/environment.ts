import type { RenderOptions } from './options.js'

/** Environment variables as lines of a systemd unit. */
export const environmentLines = (variables: Readonly<Record<string, string>>): string =>
  Object.entries(variables)
    .map(([name, value]) => `Environment=${name}=${value}\n`)
    .join('')

/** Environment variables in the format of containers. */
export const environmentList = (
  variables: Readonly<Record<string, string>>,
): { name: string; value: string }[] =>
  Object.entries(variables).map(([name, value]) => ({ name, value }))

/**
 * Environment of units and containers that run Go programs. On machines that share CPUs, garbage
 * collection starts later. This saves a tenth of the CPU time for starting a cluster, and costs 0.5
 * GiB for seven machines.
 */
export const goEnvironment = ({ goThreads }: RenderOptions): Record<string, string> =>
  goThreads === undefined ? {} : { GOMAXPROCS: String(goThreads), GOGC: '400' }
