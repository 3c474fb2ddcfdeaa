import { toMebibytes } from '../base/quantity.js'
import { fallBackTo } from '../base/trace.js'
import { type EtcdAccess, retryEtcdOperation } from '../etcd/access.js'
import { estimateDataBytes } from '../etcd/data-size.js'
import { requireMemberList } from '../etcd/members.js'
import {
  type Database,
  describeSpaceRepair,
  hasNoSpaceAlarm,
  hasRoom,
  isNoSpaceAlarm,
  readDatabases,
} from '../etcd/no-space.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import type { StepWork } from './step.js'

/** Reports the first of the databases that has no room for writes. */
export const findFullDatabase = async (
  { cluster, etcd }: EtcdAccess,
  databases: readonly Database[],
): Promise<Problem | undefined> => {
  const full = databases.find(
    ({ dbSizeBytes, dbQuotaBytes }) => dbQuotaBytes > 0 && !hasRoom(dbSizeBytes, dbQuotaBytes),
  )
  if (!full) return undefined

  const { machine, dbSizeBytes, dbQuotaBytes } = full
  const client = etcd.find((member) => member.machine === machine)?.client
  const dataBytes = client && (await estimateDataBytes(client))

  const evidence = `NOSPACE, with ${toMebibytes(dbSizeBytes)} of ${toMebibytes(dbQuotaBytes)} MiB`
  const repair = describeSpaceRepair(cluster, databases, dataBytes)
  return problem('etcd-alarm', { evidence, repair }, { machine })
}

/**
 * Disarms NOSPACE once the members run with a quota that leaves room. Throws etcd-alarm if one is
 * still full, because the later steps could only wait for writes.
 */
export const disarmNoSpace: StepWork = {
  observe: async (ctx) => {
    // Every member knows all alarms, so one that is down need not delay the step.
    const requests = ctx.etcd.map(({ client }) => client.status({ deadlineMs: 2000 }))
    const status = await Promise.any(requests).catch(fallBackTo(undefined))

    return status && hasNoSpaceAlarm(status)
      ? { state: 'todo', reason: 'etcd has the alarm NOSPACE' }
      : { state: 'done' }
  },
  run: async (ctx) => {
    const fullDatabase = await findFullDatabase(ctx, await readDatabases(ctx))
    if (fullDatabase) throw new ProblemError(fullDatabase)

    const disarm = async (): Promise<true> => {
      const { client } = await requireMemberList(ctx)
      const alarms = await client.alarms({ deadlineMs: 10_000 })
      for (const alarm of alarms.filter(isNoSpaceAlarm)) await client.alarmDisarm(alarm)
      return true
    }

    await retryEtcdOperation(ctx, ctx.cluster.name, 'disarming the alarm', disarm, 30_000)
  },
}
