import { toMebibytes } from '../../../base/quantity.js'
import { fallBackTo } from '../../../base/trace.js'
import { nearlyFullRatio } from '../../../etcd/reclaim.js'
import { type Problem, problem } from '../../../model/problem.js'
import { getEtcdQuotaBytes } from '../../../render/etcd.js'
import type { ChangeContext } from '../../change/context.js'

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
  const databases = await Promise.all(
    ctx.etcd.map(async ({ machine, client }) => {
      const status = await client.status({ deadlineMs: 5000 }).catch(fallBackTo(undefined))
      return { machine, size: status?.dbSizeBytes ?? 0 }
    }),
  )

  return databases
    .filter(({ size }) => size > nearlyFullRatio * quota)
    .map(({ machine, size }) =>
      problem(
        'etcd-quota-too-small',
        { sizeMiB: toMebibytes(size), quotaMiB: toMebibytes(quota) },
        { machine },
      ),
    )
}
