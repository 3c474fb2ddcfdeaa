import { toMebibytes } from '../../../base/quantity.js'
import { readDatabases } from '../../../etcd/no-space.js'
import { nearlyFullRatio } from '../../../etcd/reclaim.js'
import { type Problem, problem } from '../../../model/problem.js'
import { getEtcdQuotaBytes } from '../../../render/etcd.js'
import { findFullDatabase } from '../../../steps/etcd-space.js'
import { isEtcdFull } from '../../change/baseline.js'
import type { ChangeContext } from '../../change/context.js'
import { hasComponentDown } from '../../change/tolerated-failures.js'

/**
 * Refuses to lower the etcd quota if a database has nearly reached the new value. A member that
 * restarts with it raises the NOSPACE alarm for the whole cluster.
 */
export const validateLowerQuota = async ({
  target,
  baseline,
  session,
}: ChangeContext): Promise<Problem[]> => {
  const quota = getEtcdQuotaBytes(target.cluster)
  const { served: isInService, files: recordedSpecs } = baseline
  const lowersQuota = isInService && recordedSpecs.some((spec) => getEtcdQuotaBytes(spec) > quota)
  if (!lowersQuota) return []

  const { ctx } = await session()
  const databases = await readDatabases(ctx)

  return databases
    .filter(({ dbSizeBytes }) => dbSizeBytes > nearlyFullRatio * quota)
    .map(({ machine, dbSizeBytes }) =>
      problem(
        'etcd-quota-too-small',
        { sizeMiB: toMebibytes(dbSizeBytes), quotaMiB: toMebibytes(quota) },
        { machine },
      ),
    )
}

/**
 * Refuses a change under the NOSPACE alarm, unless the quota in the file leaves room. A component
 * that is down is repaired regardless, because `etcd defrag` may need it. That change stops at its
 * first write instead.
 */
export const validateFullEtcd = async ({
  target,
  baseline,
  options,
  session,
}: ChangeContext): Promise<Problem[]> => {
  if (!isEtcdFull(baseline) || hasComponentDown(baseline)) return []
  if (options.toleratedFailures.failedChecks['etcd/no-alarm']) return []

  const { ctx } = await session()
  const quota = getEtcdQuotaBytes(target.cluster)
  const databases = (await readDatabases(ctx)).map((database) => ({
    ...database,
    dbQuotaBytes: Math.max(database.dbQuotaBytes, quota),
  }))

  const refusal = await findFullDatabase(ctx, databases)
  return refusal ? [refusal] : []
}
