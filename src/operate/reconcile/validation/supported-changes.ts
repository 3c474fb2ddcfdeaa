import { isOlderVersion } from '../../../base/version.js'
import { findUnsupportedChanges } from '../../../config/immutable-fields.js'
import { findVersionChangeProblem } from '../../../config/version-change.js'
import { parseVersion } from '../../../config/versions.js'
import {
  type Cluster,
  controlPlanes,
  isSameMachine,
  type MachineSpec,
} from '../../../model/cluster.js'
import { toMachineName } from '../../../model/host-names.js'
import { combineProblems, ProblemError, problemError } from '../../../model/problem.js'
import type { Session } from '../../access/session.js'
import type { StepTree } from '../../change/engine.js'
import { readPossibleSpecs, readVersionRecord } from '../../state/applied.js'
import { getVersionBefore } from '../../state/version-record.js'
import type { PreviousCluster } from '../machines/previous-machines.js'
import type { BuildOptions } from '../plan/round.js'

/**
 * Throws if a running cluster does not support a change in the file: field-cannot-change,
 * etcd-cannot-move, endpoint-in-use or router-id-in-use.
 */
export const requireSupportedChange = async (
  { cluster, state }: Pick<Session, 'cluster' | 'state'>,
  restore: StepTree | undefined,
  running?: Cluster,
): Promise<void> => {
  const [applied, ...unfinishedClusters] = running ? [running] : await readPossibleSpecs(state)
  if (!applied) return

  // Only a newly started restore uploads the data to all etcd members, wherever they are.
  const isNewRestore = restore?.work['restore/upload'] !== undefined
  const refusals = findUnsupportedChanges(applied, cluster, {
    restored: isNewRestore,
    begun: unfinishedClusters,
  })
  if (refusals.length > 0) {
    throw combineProblems(refusals)
  }
}

const listFailedControlPlanes = async ({
  machines,
  responds,
}: PreviousCluster): Promise<string[]> => {
  const hosts = machines.filter(({ roles }) => roles.includes('control-plane'))
  const responses = await Promise.all(hosts.map(({ name }) => responds(name)))
  return hosts.filter((_, i) => !responses[i]).map(({ name }) => toMachineName(name))
}

/**
 * Whether the cluster returns to an older minor version. Throws upgrade-skips-version and
 * downgrade-adds-control-plane.
 */
export const isDowngrade = async (
  { cluster, state }: Pick<Session, 'cluster' | 'state'>,
  { restore, previous }: BuildOptions,
): Promise<boolean> => {
  const [recordedSpecs, versionRecord] = await Promise.all([
    readPossibleSpecs(state),
    readVersionRecord(state),
  ])
  const [applied] = recordedSpecs
  if (!applied) return false

  const to = cluster.kubernetesVersion
  const from = getVersionBefore(applied.kubernetesVersion, versionRecord, to)
  const problem = findVersionChangeProblem(from, to, isOlderVersion(to, from))
  if (problem) throw new ProblemError(problem)
  if (parseVersion(to).minor >= parseVersion(from).minor) return false

  // An unfinished change may have added control planes. They are downgraded with the others.
  const isNew = (machine: MachineSpec): boolean =>
    !recordedSpecs.some((spec) =>
      controlPlanes(spec).some((other) => isSameMachine(machine, other)),
    )

  // An unfinished change cannot end without a control plane that has failed, or its replacement.
  const isUnfinished = versionRecord?.ended === false
  const replacedNames = isUnfinished && previous ? await listFailedControlPlanes(previous) : []

  const names = controlPlanes(cluster)
    .filter(isNew)
    .map(({ name }) => name)
    .filter((name) => !replacedNames.includes(name))
  if (names.length > 0 && !restore) {
    throw problemError('downgrade-adds-control-plane', { names: names.join(', '), from, to })
  }

  return true
}
