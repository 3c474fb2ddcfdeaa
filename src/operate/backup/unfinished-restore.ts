// Tracks the progress of a restore, so that an interrupted one is reported and can be completed.
// The stored stages are `stop` (machines may still have the previous data), `begin` (the cluster is
// starting on the restored data) and `follow` (the API is up, and nodes have yet to catch up).

import { replaceFile } from '../../base/atomic-file.js'
import { readMemberListWithin } from '../../etcd/members.js'
import type { CheckResult } from '../../model/check.js'
import { problem } from '../../model/problem.js'
import { postRestoreStages } from '../../plan/restore-phases.js'
import { buildAfterRestoreWork, type OnRestoreStage } from '../../steps/restore.js'
import type { Target } from '../access/cluster-target.js'
import { withSession } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'
import type { BuildOptions } from '../reconcile/plan/round.js'
import { type RecordingContext, readIntended, recordRestoreStage } from '../state/applied.js'
import type { UnfinishedRestore } from '../state/change-record.js'
import type { StateDir } from '../state/state.js'

/**
 * Records the stage that a restore has reached. The hosts get the record too, so that another
 * operator does not bootstrap a second cluster meanwhile.
 */
export const recordRestore = async (
  target: RecordingContext,
  backup: string,
  stage: UnfinishedRestore['stage'] | 'done',
): Promise<void> => {
  await recordRestoreStage(target, stage === 'done' ? undefined : { backup, stage })
  // From now on, the cluster has data that must not be lost, so mark it as in service.
  if (stage === 'follow' || stage === 'done') {
    await replaceFile(target.state.served, `${new Date().toISOString()}\n`)
  }
}

const evidenceByStage: Record<UnfinishedRestore['stage'], string> = {
  stop: 'some machines have stopped, others may have the previous data',
  begin: 'the control planes have the restored data and were being started',
  follow: 'the cluster serves, but its nodes may run pods that are not in the backup',
}

/** Reports an unfinished restore as a failed check, since the machines' facts do not show it. */
export const checkRestore = async (state: StateDir): Promise<CheckResult[]> => {
  const unfinished = (await readIntended(state))?.restore
  if (!unfinished) return []

  const title = 'the last restore is complete'
  const evidence = evidenceByStage[unfinished.stage]
  const applyCommand = state.providerName === 'lab' ? 'up' : 'apply'
  const nextCommand = unfinished.stage === 'stop' ? `restore ${unfinished.backup}` : applyCommand

  return [
    {
      id: 'restore/complete',
      claim: title,
      verdict: 'False',
      evidence,
      problem: problem('restore-incomplete', { claim: title, evidence, next: nextCommand }),
    },
  ]
}

/**
 * Whether etcd has a quorum. Waits, because an interrupted command may have just started its
 * members.
 */
export const hasQuorum = (target: Target, options: CommandOptions): Promise<boolean> =>
  withSession(
    target,
    options,
    async ({ ctx }) => (await readMemberListWithin(ctx, 10_000)) !== undefined,
  )

/** Adds the remaining stages of an interrupted restore to another change. */
export const withUnfinishedRestore = async <Options extends BuildOptions>(
  target: RecordingContext,
  buildOptions: Options,
  etcdHasQuorum: () => Promise<boolean>,
  { isPlan = false } = {},
): Promise<Options> => {
  if (buildOptions.restore) return buildOptions

  const unfinished = (await readIntended(target.state))?.restore
  if (!unfinished) return buildOptions

  const recordStage: OnRestoreStage = (stage) => recordRestore(target, unfinished.backup, stage)
  let { stage } = unfinished

  // All previous members had stopped, so a quorum must have the restored data. Users may already
  // depend on it, so advance the stage instead of treating the cluster as new.
  if (stage === 'begin' && (await etcdHasQuorum())) {
    stage = 'follow'
    if (!isPlan) await recordStage(stage)
  }

  return {
    ...buildOptions,
    restore: { stages: postRestoreStages, work: buildAfterRestoreWork(recordStage) },
    replacesData: stage === 'begin',
  }
}
