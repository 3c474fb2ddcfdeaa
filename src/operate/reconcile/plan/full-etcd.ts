// Lets `apply` repair an etcd that rejects writes because it has reached its quota.

import { listChangedFields } from '../../../config/changed-fields.js'
import type { Cluster } from '../../../model/cluster.js'
import { buildEtcdSpaceStage } from '../../../plan/etcd-space-phases.js'
import { getEtcdQuotaBytes } from '../../../render/etcd.js'
import { disarmNoSpace } from '../../../steps/etcd-space.js'
import { withCurrentAccess } from '../../access/cluster-target.js'
import type { Session } from '../../access/session.js'
import { type Baseline, isEtcdFull, listImpairedMachines } from '../../change/baseline.js'
import type { Contribution } from '../../change/contribution.js'
import { isDowngrade } from '../validation/supported-changes.js'
import type { BuildOptions } from './round.js'

/** A restore disarms the alarms of its backup itself. */
export const contributeEtcdSpace = async (
  session: Session,
  options: BuildOptions,
): Promise<Contribution> => {
  const { cluster, ctx, toleratedFailures } = session
  if (options.restore || cluster.etcd.external) return {}
  if (toleratedFailures?.failedChecks['etcd/no-alarm']) return {}
  if (!(await ctx.inService())) return {}

  return {
    stages: [buildEtcdSpaceStage(await isDowngrade(session, options))],
    work: { 'etcd/writable': disarmNoSpace },
  }
}

const withQuota = (cluster: Cluster, quotaBytes: number): Cluster => {
  const extraArgs = { ...cluster.etcd.extraArgs, 'quota-backend-bytes': String(quotaBytes) }
  return { ...cluster, etcd: { ...cluster.etcd, extraArgs } }
}

/**
 * The running cluster with only the new quota, for a round before the other edits of the file.
 * These may need writes, to drain or test a node. Undefined if no such round is needed, or if it
 * would revert an unfinished change or wait for a machine that is down.
 */
export const buildQuotaOnlyCluster = (baseline: Baseline): Cluster | undefined => {
  const {
    cluster,
    files: [running, ...unfinished],
  } = baseline
  if (!running || !isEtcdFull(baseline)) return undefined

  const downMachines = listImpairedMachines(baseline, ['etcd/members'])
  if (downMachines.some((name) => !baseline.absent.includes(name))) return undefined

  const quotaBytes = getEtcdQuotaBytes(cluster)
  const quotaOnly = withQuota(withCurrentAccess(cluster, running), quotaBytes)
  const hasOtherEdits = (spec: Cluster): boolean =>
    listChangedFields(quotaOnly, withQuota(spec, quotaBytes)).length > 0

  return hasOtherEdits(cluster) && !unfinished.some(hasOtherEdits) ? quotaOnly : undefined
}
