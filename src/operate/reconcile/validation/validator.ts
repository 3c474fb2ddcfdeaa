import type { Finding } from '../../../config/finding.js'
import type { CommandResult } from '../../../machine/machine.js'
import type { TrialOptions } from '../../../machine/workplace.js'
import type { Cluster } from '../../../model/cluster.js'

/** Runs a program of the cluster's bundle. Undefined if that is not possible. */
export type RunProgram = (
  program: string,
  args: readonly string[],
  options?: Pick<TrialOptions, 'files' | 'env'>,
) => Promise<Pick<CommandResult, 'exit' | 'stdout' | 'stderr'> | undefined>

/** Asks programs about fields of the cluster file. It runs none for a file without these fields. */
export type Validator = (cluster: Cluster, run: RunProgram) => Promise<Finding[]>
