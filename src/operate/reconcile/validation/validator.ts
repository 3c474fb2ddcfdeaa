import type { Finding } from '../../../config/finding.js'
import type { CommandResult } from '../../../machine/machine.js'
import type { TrialOptions } from '../../../machine/workplace.js'
import type { Cluster } from '../../../model/cluster.js'

/** Runs a binary from the cluster's bundle. Returns undefined if it cannot be run. */
export type RunProgram = (
  binary: string,
  args: readonly string[],
  options?: Pick<TrialOptions, 'files' | 'env'>,
) => Promise<Pick<CommandResult, 'exit' | 'stdout' | 'stderr'> | undefined>

/** Validates fields of the cluster file by running binaries. Runs none if the fields are unset. */
export type Validator = (cluster: Cluster, run: RunProgram) => Promise<Finding[]>
