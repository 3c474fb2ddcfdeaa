import { inputLimits } from '../../base/input-limits.js'
import { fieldTable } from '../../config/fields.js'
import { builtInCluster, renderInitialClusterFile } from '../../config/init.js'
import { schemaText } from '../../config/json-schema.js'
import { loadCluster, loadClusterFile } from '../../config/load.js'
import { loadTogether } from '../../config/load-together.js'
import { withProtections } from '../../config/protections/protections.js'
import { toYaml } from '../../config/to-yaml.js'
import { formatProblemMessage } from '../../model/codes.js'
import { combineProblems, problemError } from '../../model/problem.js'
import { findRecordedHost } from '../../operate/state/recorded-hosts.js'
import { findRecordedSpecs } from '../../operate/state/recorded-specs.js'
import type { ConfigOperations, InitOptions } from '../load.js'

const refuseFlags = (what: string): never => {
  const remedy = 'quorate init --help'
  throw problemError('invalid-usage', { command: 'init', what, remedy })
}

/** Throws invalid-usage for flags whose file would not be valid. */
const initText = (options: InitOptions): string => {
  const { controlPlanes, workers, balancers } = options
  if (controlPlanes + workers + balancers > inputLimits.machines) {
    refuseFlags(`a cluster can have at most ${inputLimits.machines} machines`)
  }

  const text = renderInitialClusterFile(options)
  const error = loadCluster(text, 'cluster.yaml').problems.find(
    ({ severity }) => severity === 'error',
  )

  return error
    ? refuseFlags(`these flags give an invalid file: ${formatProblemMessage(error)}`)
    : text
}

/**
 * Renders a cluster file, or the built-in cluster, as YAML with all defaults filled in. Throws all
 * of the file's errors together.
 */
const defaults = async (file: string | undefined): Promise<string> => {
  if (file === undefined) return toYaml(withProtections(builtInCluster()))

  const { cluster, problems } = await loadClusterFile(file, findRecordedHost(), findRecordedSpecs())
  if (!cluster) throw combineProblems(problems.filter(({ severity }) => severity === 'error'))

  return toYaml(findRecordedSpecs()(cluster.name) ? cluster : withProtections(cluster))
}

/** Implements `quorate init` and the `quorate config` commands. */
const operations: ConfigOperations = {
  initText,
  readTogether: (files) => loadTogether(files, findRecordedHost(), findRecordedSpecs()),
  defaults,
  fields: async () => fieldTable(),
  schema: async () => schemaText(),
}

export const { fields, readTogether, schema } = operations
export { defaults, initText }
