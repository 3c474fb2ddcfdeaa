import type { Finding } from '../../../config/finding.js'
import type { CommandResult } from '../../../machine/machine.js'
import type { ScratchRunOptions } from '../../../machine/scratch-runner.js'
import type { Cluster } from '../../../model/cluster.js'

/** Runs a binary from the cluster's bundle. Returns undefined if it cannot be run. */
export type RunBundleBinary = (
  binary: string,
  args: readonly string[],
  options?: Pick<ScratchRunOptions, 'files' | 'env'>,
) => Promise<Pick<CommandResult, 'exit' | 'stdout' | 'stderr'> | undefined>

/** Validates fields of the cluster file by running binaries. Runs none if the fields are unset. */
export type Validator = (cluster: Cluster, run: RunBundleBinary) => Promise<Finding[]>
