import { fallBackTo } from '../../../base/trace.js'
import { fullShare } from '../../../etcd/reclaim.js'
import { type Problem, problem } from '../../../model/problem.js'
import { quotaBytesOf } from '../../../render/etcd.js'
import type { Context } from '../../change/context.js'

const mib = (bytes: number): number => Math.round(bytes / 1024 ** 2)

/**
 * Refuses a lower quota that a database has nearly reached. A member that restarts with it raises
 * the alarm NOSPACE for all.
 */
export const validateLowerQuota = async ({
  target,
  baseline,
  session,
}: Context): Promise<Problem[]> => {
  const quota = quotaBytesOf(target.cluster)
  if (!baseline.served || !baseline.files.some((file) => quotaBytesOf(file) > quota)) return []

  const asked = (await session()).ctx.etcd.map(async ({ machine, client }) => {
    const size =
      (await client.status({ deadlineMs: 5000 }).catch(fallBackTo(undefined)))?.dbSizeBytes ?? 0
    return size > fullShare * quota
      ? [problem('etcd-quota-too-small', { sizeMiB: mib(size), quotaMiB: mib(quota) }, { machine })]
      : []
  })

  return (await Promise.all(asked)).flat()
}
