// Loads a cluster file: parses the YAML, checks it against the schema (which yields a `Wire`),
// converts it to a `Cluster`, and runs the cross-field rules. A "located" result can also map later
// findings to a line and column.

import { inputLimits } from '../base/input-limits.js'
import { readTextFile, readTextFileSync } from '../base/text.js'
import type { Cluster, HostedControlPlane } from '../model/cluster.js'
import { type Problem, problem } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { type FindRecordedSpecs, withAbsentFields } from './absent-fields.js'
import { coerceToSchema } from './coerce.js'
import { convert, convertHosted } from './convert.js'
import { replaceDeprecatedValues } from './deprecated-values.js'
import { errorAt, type Finding } from './finding.js'
import {
  type FindHost,
  findInDns,
  loadResolvingHosts,
  noHosts,
  type ResolvedHosts,
  withAddresses,
  withHostNames,
} from './host-addresses.js'
import { withAbsolutePaths } from './local-files.js'
import { parseClusterYaml } from './parse-yaml.js'
import { sortByPosition } from './positions.js'
import { validateAgainstSchema } from './schema-errors.js'
import type { Wire } from './v1alpha1.js'
import { validate } from './validate.js'

export interface ClusterLoadResult {
  /** Absent if there are errors. */
  cluster?: Cluster
  /** In the order of the file. */
  problems: Problem[]
  /**
   * Adds the position in the file to a later finding about this cluster. Absent if `cluster` is
   * absent.
   */
  locate?: (finding: Finding) => Problem
}

const describeReadError = (error: unknown): string => {
  const { code, message } = error as NodeJS.ErrnoException
  if (code === 'ENOENT') return 'there is no such file'
  if (code === 'EISDIR') return 'it is a directory'
  return message
}

/**
 * Reads the host cluster of a hosted control plane. Only its first error is named: validating that
 * file itself reports the details.
 */
const readHostCluster = (
  wire: Wire,
  resolvedHosts: ResolvedHosts,
  findSpecs: FindRecordedSpecs | undefined,
): { hosted?: HostedControlPlane; findings: Finding[] } => {
  const hostFile = wire.spec.controlPlane?.hosted?.cluster
  if (hostFile === undefined) return { findings: [] }

  const reportUnusable = (reason: string) => ({
    findings: [
      errorAt('host-cluster-file-invalid', ['spec', 'controlPlane', 'hosted', 'cluster'], {
        file: hostFile,
        reason,
      }),
    ],
  })

  let text: string
  try {
    text = readTextFileSync(hostFile, inputLimits.clusterFileBytes)
  } catch (error) {
    return reportUnusable(describeReadError(error))
  }

  const { cluster, problems } = loadText(text, hostFile, true, resolvedHosts, findSpecs)
  if (cluster) return { hosted: convertHosted(wire, cluster, hostFile), findings: [] }

  const firstError = problems.find((problem) => problem.severity === 'error')
  if (firstError?.code === problemCodes['host-cluster-is-hosted']) {
    return {
      findings: [
        errorAt('host-cluster-is-hosted', ['spec', 'controlPlane', 'hosted', 'cluster'], {
          file: hostFile,
        }),
      ],
    }
  }

  return reportUnusable(
    `${firstError?.code ?? 'an error'}${firstError?.at ? ` at line ${firstError.at.line}` : ''}`,
  )
}

const lookUpInDns: FindHost = (_, host) => findInDns(host)

/**
 * Like loadCluster. Also resolves host names, and returns the positions in the file. Without
 * `findSpecs`, the cluster counts as new.
 */
export const loadLocated = (
  text: string,
  file: string,
  find: FindHost = lookUpInDns,
  findSpecs?: FindRecordedSpecs,
): Promise<ClusterLoadResult> =>
  loadResolvingHosts((resolvedHosts) => loadText(text, file, false, resolvedHosts, findSpecs), find)

/**
 * `isHostCluster` is true for the host cluster of a hosted control plane, which cannot be hosted
 * itself.
 */
const loadText = (
  text: string,
  file: string,
  isHostCluster: boolean,
  resolvedHosts: ResolvedHosts,
  findSpecs?: FindRecordedSpecs,
): ClusterLoadResult => {
  const parsed = parseClusterYaml(text, file)
  if ('problems' in parsed) return parsed

  const { content, locate, getSpelling } = parsed
  const migration = replaceDeprecatedValues(coerceToSchema(content, getSpelling))
  const schemaResult = validateAgainstSchema(migration.content)
  if (!schemaResult.wire) return { problems: sortByPosition(schemaResult.findings.map(locate)) }

  const { wire: original, files } = withAbsolutePaths(schemaResult.wire, file)
  const { wire, findings: unresolved } = withAddresses(original, resolvedHosts)
  if (unresolved.length > 0) return { problems: sortByPosition(unresolved.map(locate)) }
  if (isHostCluster && wire.spec.controlPlane?.hosted) {
    return { problems: [problem('host-cluster-is-hosted', { file })] }
  }

  const { hosted, findings: hostFindings } = readHostCluster(wire, resolvedHosts, findSpecs)
  const inFile: Cluster = {
    ...withHostNames(convert(wire, files), original),
    ...(hosted ? { hosted } : {}),
  }
  const recorded = findSpecs?.(inFile.name)
  const cluster = withAbsentFields(inFile, wire, recorded)

  // A later release may have upgraded the cluster. It can still be read, but gets no bundle.
  const runsVersion = recorded?.latest.kubernetesVersion === cluster.kubernetesVersion
  const problems = sortByPosition(
    [...migration.findings, ...hostFindings, ...validate({ cluster, wire, files })].map(locate),
  ).filter(({ code }) => !runsVersion || code !== problemCodes['unknown-kubernetes-version'])

  return problems.some((problem) => problem.severity === 'error')
    ? { problems }
    : { cluster, problems, locate }
}

/**
 * Parses the text of a cluster file and returns all problems with line and column. Problems of one
 * stage are reported together: syntax, then fields, then rules across fields. `file` is used for
 * positions and to resolve relative paths. Host names are not resolved, and so are errors.
 */
export const loadCluster = (text: string, file: string): Omit<ClusterLoadResult, 'locate'> => {
  const { locate: _, ...result } = loadText(text, file, false, noHosts)
  return result
}

/**
 * Reads a cluster file with its positions. An unreadable file is reported as a problem. Never
 * throws.
 */
export const loadLocatedFile = async (
  path: string,
  find?: FindHost,
  findSpecs?: FindRecordedSpecs,
): Promise<ClusterLoadResult> => {
  let text: string
  try {
    text = await readTextFile(path, inputLimits.clusterFileBytes)
  } catch (error) {
    const reason = describeReadError(error)
    return { problems: [problem('unreadable-cluster-file', { file: path, reason })] }
  }

  return loadLocated(text, path, find, findSpecs)
}

/** Reads a cluster file and returns all problems with line and column. Never throws. */
export const loadClusterFile = async (
  path: string,
  find?: FindHost,
  findSpecs?: FindRecordedSpecs,
): Promise<Omit<ClusterLoadResult, 'locate'>> => {
  const { locate: _, ...result } = await loadLocatedFile(path, find, findSpecs)
  return result
}
